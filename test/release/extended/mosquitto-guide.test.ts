// Runs the commands of the mosquitto guide under systemd, with Debian's mosquitto.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { temporaryFolder } from "../../kit/mod.ts";
import { scenario } from "../../system/kit/scenario.ts";
import { needs } from "../needed-programs.ts";
import { released, withBuild } from "../released.ts";
import { System } from "./debian-system.ts";

const guide = readFileSync(new URL("../../../docs/guide/mosquitto.md", import.meta.url), "utf8");

/** The shell block of the guide that contains a text. */
function block(text: string): string {
  const blocks = Array.from(guide.matchAll(/```sh\n([^]*?)```/g), ([, code = ""]) => code);
  return blocks.find((code) => code.includes(text)) ?? assert.fail(text);
}

const newCertificate = `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost \
  -addext subjectAltName=DNS:localhost -keyout privkey.pem -out fullchain.pem`;

/** Only mosquitto can read these files. The certificate is behind links, as with certbot. */
const site = `
mkdir -p /srv/certs && cd /srv/certs && ${newCertificate}
cd /etc/mosquitto && ln -s /srv/certs/*.pem certs/
mosquitto_passwd -c -b passwd ann secret
printf 'user ann\\ntopic plant/#\\n' > acl
chown mosquitto passwd acl /srv/certs/* && chmod 400 passwd acl /srv/certs/*
cat > conf.d/site.conf <<END
password_file /etc/mosquitto/passwd
acl_file /etc/mosquitto/acl
listener 1883
listener 0 /run/mosquitto/mqtt.sock
listener 8883
certfile /etc/mosquitto/certs/fullchain.pem
keyfile /etc/mosquitto/certs/privkey.pem
END
systemctl restart mosquitto`;

const ann = "-u ann -P secret -q 1";
const retained = `mosquitto_sub ${ann} -t plant/state -C 1 -W 60`;
const queued = `mosquitto_sub ${ann} -c -i panel -t plant/news`;
const snapshot = `find /etc/mosquitto /var/lib/mosquitto /var/log/mosquitto /srv/certs \
  -printf '%p %u %g %m %C@\\n' -type f -exec sha256sum {} +`;

async function besideMosquitto(): Promise<System> {
  needs("podman", "mmdebstrap");
  const file = await released(/\.deb$/);
  const more = ["curl", "mosquitto", "mosquitto-clients", "openssl", "sudo"];
  const system = await System.start(temporaryFolder("release-deb"), more);
  system.put(file, "/akasa.deb");
  return system;
}

scenario(
  "the guide moves a mosquitto to the service, back, and to the service again",
  async () => {
    using system = await besideMosquitto();
    const sh = (script: string): string => system.run("sh", "-ec", script);
    sh(site);
    sh(`${queued} -E; mosquitto_pub ${ann} -t plant/news -m queued; mosquitto_pub ${ann} -t plant/state -m on -r`);
    sh("dpkg --install /akasa.deb");
    sh(block("--no-data"));
    sh("systemctl disable --now mosquitto");
    system.reboot();
    assert.throws(() => sh(retained), /Connection refused/);
    const before = sh(snapshot);

    const password = /admin, password (\S+)/.exec(sh(block("init --service")))?.[1];
    assert.equal(sh(`${queued} -C 1 -W 60`), "queued");
    assert.equal(sh(`${retained} --unix /run/akasa/mqtt.sock`), "on");
    assert.equal(sh(`${retained} -p 8883 --cafile /srv/certs/fullchain.pem`), "on");
    assert.throws(() => sh("mosquitto_pub -t plant/a -m a"), /Connection Refused/);
    assert.match(sh(`mosquitto_pub ${ann} -V 5 -t office -m a 2>&1`), /Not authorized/);
    assert.match(sh("cat /var/log/akasa/akasa.log"), /client connected.*panel/);
    const login = `--json '${JSON.stringify({ userName: "admin", password })}' https://localhost:8881/api/v1/session`;
    assert.match(sh(`curl -sS --noproxy '*' --cacert /etc/akasa/akasa-ca.crt ${login}`), /"role":"admin"/);
    const secret = /[\w-]{20,}/.exec(sh(block("users add")))?.[0];
    sh(`${newCertificate}\n${block("privkey.pem")}`);
    const device = `mosquitto_sub -u pump-8 -P ${secret} -p 8883 --cafile fullchain.pem -t plant/state -C 1 -W 60`;
    assert.equal(sh(device), "on");
    system.reboot();
    assert.equal(sh(device), "on");
    assert.equal(sh(snapshot), before);

    sh(block("enable --now mosquitto"));
    sh("dpkg --install /akasa.deb");
    assert.equal(sh("systemctl is-active mosquitto akasa"), "active\ninactive");
    assert.equal(sh(`${queued} -C 1 -W 60`), "queued");

    sh(`mosquitto_pub ${ann} -t plant/state -m off -r`);
    sh(block("/var/backups") + block("init --service"));
    assert.equal(sh(retained), "off");
  },
  withBuild,
);

scenario(
  "an enabled service with the package's configuration does not wait for mosquitto's port",
  async () => {
    using system = await besideMosquitto();
    system.run("sh", "-ec", "dpkg --install /akasa.deb; systemctl enable akasa");
    system.reboot();
    assert.equal(system.run("systemctl", "is-active", "mosquitto", "akasa"), "active\nfailed");
    assert.equal(system.run("systemctl", "show", "--property=NRestarts", "akasa"), "NRestarts=0");
  },
  withBuild,
);

scenario(
  "a reload of an invalid file fails with an error in the journal, and the service keeps running",
  async () => {
    using system = await besideMosquitto();
    const sh = (script: string): string => system.run("sh", "-ec", script);
    sh("systemctl stop mosquitto; dpkg --install /akasa.deb; systemctl start akasa");
    assert.throws(() => sh("echo 'max_connections: many' >> /etc/akasa/akasa.yaml; systemctl reload akasa"), /failed/);
    sh("mosquitto_pub -t a -m a -q 1; sed -i s/many/99/ /etc/akasa/akasa.yaml; systemctl reload akasa");
    assert.match(sh("journalctl -u akasa -p err -o cat"), /^[^\d\n]*configuration reload failed/m);
  },
  withBuild,
);
