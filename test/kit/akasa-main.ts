import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

/** True if the test runner has selected the build in dist/. */
export const usesBuild: boolean = process.env["TEST_PROGRAM"] === "build";

/**
 * The entry point that tests run. The test runner selects the build in dist/ if it is up to date, because that is what
 * users run, and it starts faster.
 */
export const akasaMain: string = join(root, usesBuild ? "dist/admin/cli/main.js" : "src/admin/cli/main.ts");
