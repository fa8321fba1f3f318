import type { TopicFilter, TopicName } from "./topic.ts";

const [hash, plus, slash, dollar] = [0x23, 0x2b, 0x2f, 0x24];

/** An allocation-free version of `topicMatches`, for per-message use. */
export function filterCovers(filter: TopicFilter, topic: TopicName): boolean {
  const first = filter.charCodeAt(0);
  // [MQTT-4.7.2-1]
  if ((first === hash || first === plus) && topic.charCodeAt(0) === dollar) return false;
  let at = 0;
  for (let index = 0; index < filter.length; index++) {
    const code = filter.charCodeAt(index);
    if (code === hash) return true;
    if (code === plus) {
      while (at < topic.length && topic.charCodeAt(at) !== slash) at++;
      continue;
    }
    // [MQTT-4.7.1-2] `a/#` also matches `a`.
    if (at === topic.length) return index === filter.length - 2 && filter.endsWith("/#");
    if (topic.charCodeAt(at++) !== code) return false;
  }
  return at === topic.length;
}
