/** Decodes padded standard base64. Returns null for invalid input, which Buffer.from would silently skip. */
export function base64Bytes(text: string): Buffer | null {
  const bytes = Buffer.from(text, "base64");
  return text !== "" && bytes.toString("base64") === text ? bytes : null;
}
