/** Exit codes, mostly from sysexits.h. */
export const ExitCode = {
  success: 0,
  failure: 1,
  /** The timeout has expired. mosquitto_sub uses the same code. */
  timedOut: 27,
  /** The command line is invalid. */
  usage: 64,
  /** The configuration or a file that it references is invalid; nothing was started. */
  config: 78,
} as const;

/** One of {@link ExitCode}'s values. */
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];
