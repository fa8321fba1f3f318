/** The functions that a module may export to the host, with their types: version 1 of the ABI. */
export const guestExports = {
  akasa_1_alloc: { parameters: ["i32"], results: ["i32"], needed: true },
  akasa_1_run: { parameters: ["i32", "i32"], results: ["i64"], needed: true },
  akasa_1_hand_over: { parameters: [], results: ["i64"], needed: false },
  akasa_1_take_over: { parameters: ["i32", "i32"], results: [], needed: false },
  akasa_1_load: { parameters: ["i32", "i32"], results: [], needed: false },
  _initialize: { parameters: [], results: [], needed: false },
} as const;

/** One of {@link guestExports}. */
export type GuestExport = keyof typeof guestExports;

/**
 * The exported global that holds the fuel. A module cannot export this name itself, because unknown exports are
 * removed.
 */
export const fuelExport = "akasa_fuel";

/** The exported global with the fuel that is missing from the reserve. */
export const debtExport = "akasa_debt";

/** Name prefix of the exported globals whose values are part of an image. */
export const globalExport = "akasa_global_";

/** The exported global with the number of pages that the module has allocated. Part of the image. */
export const pagesExport = "akasa_global_pages";

/**
 * The exported global with the page count that the module would have reached with the largest request that it lacked
 * fuel for. Part of the image.
 */
export const askedExport = "akasa_global_asked";

/** The exported global that is set to 1 when the current call has requested memory beyond the limit. */
export const memoryFullExport = "akasa_memory_full";

/** The exported global that is set to 1 when the module changes a table. An image does not capture tables. */
export const tablesExport = "akasa_tables";

/**
 * The export for the module's start function. The host calls it after instantiation, because host functions cannot
 * access the memory before that.
 */
export const startExport = "akasa_start";

/** The export that copies the module's data segments into memory. Called before {@link startExport}. */
export const dataExport = "akasa_data";

/** The exported function that makes V8 compile one function of the module; see warm-up-function.ts. */
export const warmUpExport = "akasa_warm_up";

/** The exported table whose only entry is the host's time check; see call-timer.ts. */
export const timerExport = "akasa_timer";
