import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { temporaryFolder } from "../../test/kit/temporary-folder.ts";
import { addRuntimeLicenses } from "./application-folder.ts";
import { packagesInside } from "./package-places.ts";

it("each package of ONNX Runtime gets its MIT license", () => {
  const folder = temporaryFolder("licenses");
  const paths = [...packagesInside()].filter((path) => /onnxruntime[^/]*$/.test(path));
  for (const path of paths) mkdirSync(join(folder, path), { recursive: true });
  addRuntimeLicenses(folder);
  for (const path of paths)
    assert.match(readFileSync(join(folder, path, "LICENSE"), "utf8"), /Microsoft.*\n\nPermission is hereby granted/);
});
