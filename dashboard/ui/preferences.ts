/** Returns a preference of this browser, or null. */
export function readPreference(name: string): string | null {
  try {
    return localStorage.getItem(name);
  } catch {
    // Browsers can block storage, especially in a frame.
    return null;
  }
}

export function writePreference(name: string, value: string): void {
  try {
    localStorage.setItem(name, value);
  } catch {
    // Without storage, the preference lasts until the page is reloaded.
  }
}
