# Default configuration of the image; mount your own file over it. `akasa default-config` prints every key.
# Unless AKASA_AUTH_ENABLE is set, the entry point adds authentication, managed files and the dashboard to this file.

listeners:
  mqtt: { addr: "0.0.0.0:1883" }

data_dir: /var/lib/akasa
