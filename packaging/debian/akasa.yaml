# Akasa configuration for programs on this machine. `sudo akasa dashboard` prints a login link for the dashboard.
#
# To accept devices from the network, with passwords and TLS, run `sudo akasa init --service` before you edit this file.
# `akasa default-config` prints every key with its description.
# After a change: sudo akasa check-config /etc/akasa/akasa.yaml && sudo systemctl restart akasa

listeners:
  mqtt:
    addr: 127.0.0.1:1883
  http:
    addr: 127.0.0.1:8881

# Users, access rules, logins, flows and rules are kept in data_dir. Change them with the dashboard or the CLI.
# Clients need no password until you end anonymous access: sudo akasa users anonymous deny
managed_files: true
data_dir: /var/lib/akasa
