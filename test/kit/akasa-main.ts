import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

/** True if the test runner has selected the build in dist/. */
export const usesBuild: boolean = process.env["TEST_PROGRAM"] === "build";

/** The entry point of the command line in the sources. For tests that change a module of the program. */
export const sourceMain: string = join(root, "src/admin/cli/main.ts");

/**
 * The entry point that tests run. The test runner selects the build in dist/ if it is up to date, because that is what
 * users run, and it starts faster.
 */
export const akasaMain: string = usesBuild ? join(root, "dist/admin/cli/main.js") : sourceMain;
