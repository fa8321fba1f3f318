// Only a module that was loaded from a file can import other files.
"use strict";
require("node:module").enableCompileCache();
void import("../dist/admin/cli/main.js");
