import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { scenario } from "../../system/kit/scenario.ts";
import { podman, provideContainers, tryPodman } from "./podman.ts";
import { needs } from "../needed-programs.ts";
import { releasedImage } from "../released.ts";

scenario(
  "the container image serves without root and on a read-only file system, reports its health, and stops in time",
  async () => {
    needs("podman");
    const file = await releasedImage();
    const { length } = gzipSync(readFileSync(file), { level: 1 });
    assert.ok(length < 150_000_000, `${length} bytes, compressed`);
    const image = /localhost\/akasa:\S+/.exec(podman("load", "--input", file))?.[0] ?? "";
    provideContainers(image);
    const safe = ["--read-only", "--cap-drop", "all", "--security-opt", "no-new-privileges", "--network", "none"];
    const id = podman("run", "--detach", ...safe, image);
    try {
      let tries = 0;
      while (tryPodman("healthcheck", "run", id).status !== 0) assert.ok(++tries < 100, podman("logs", id));
      assert.equal(podman("exec", id, "id", "--user"), "1883");
      const publish = ["exec", id, "akasa", "pub", "-t", "kept", "-m", "x", "-r", "-q", "1"];
      assert.notEqual(tryPodman(...publish).status, 0, "an anonymous client is refused");
      const password = podman("exec", id, "akasa", "users", "add", "pump", "--generate");
      podman(...publish, "-u", "pump", "-P", password);
      assert.match(podman("exec", id, "akasa", "dashboard"), /^http:\/\/localhost:8881\/#token=/);
      podman("stop", "--time", "10", id);
      // Killed would be 137.
      assert.equal(podman("inspect", "--format", "{{.State.ExitCode}}", id), "0");
    } finally {
      podman("rm", "--force", "--volumes", id);
      podman("rmi", image);
    }
  },
  { within: 30 * 60_000 },
);
