/**
 * A batch starts with the deletion of this key, which never exists, if an earlier batch has not been fsynced. A batch
 * without the marker therefore proves that everything before it had reached the disk.
 */
const unsyncedMarker = Buffer.of(0, 0x55);

/** A batch starts with a sequence number (8) and a count (4). A deletion is type 0, the key's length and the key. */
const markerAt = 12;
const markerBytes = Buffer.concat([Buffer.of(0, unsyncedMarker.length), unsyncedMarker]);

/** True if the first fragment of a batch has the marker, or is too short to show it. */
export function mayFollowUnsynced(fragment: Buffer): boolean {
  const start = fragment.subarray(markerAt, markerAt + markerBytes.length);
  return start.equals(markerBytes.subarray(0, start.length));
}
