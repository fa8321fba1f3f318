/** An SVG chart. */
export interface Drawing {
  readonly width: number;
  readonly height: number;
  readonly title: string;
  readonly body: readonly string[];
}

/** A text element at a position. `more` holds additional attributes. */
export function drawText(x: number, y: number, words: string, more = ""): string {
  const safe = words.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
  return `<text x="${x}" y="${y}"${more}>${safe}</text>`;
}

/** Renders the chart as an SVG document, with its title, on a white card. */
export function framed({ width, height, title, body }: Drawing): string {
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">`,
    `<title>${title}</title>`,
    `<rect width="${width}" height="${height}" rx="8" fill="#ffffff"/>`,
    '<g style="font: 12px system-ui, sans-serif; fill: #1f2328">',
    drawText(16, 26, title, ' style="font-size: 16px; font-weight: 600"'),
    ...body,
    "</g>",
    "</svg>",
    "",
  ].join("\n");
}
