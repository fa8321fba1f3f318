import { commonTexts } from "./texts.ts";

/**
 * Download links for a list.
 * @param path the API path, including its query
 */
export function Downloads({ path }: { path: string }) {
  const labels = commonTexts();
  const separator = path.includes("?") ? "&" : "?";
  return (
    <span class="quiet downloads">
      {labels.download}
      {(["csv", "json"] as const).map((format) => (
        <a key={format} href={`api/v1/${path}${separator}download=${format}`} download>
          {format.toUpperCase()}
        </a>
      ))}
    </span>
  );
}
