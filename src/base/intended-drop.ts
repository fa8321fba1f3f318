/** True for drops that an access rule, a hook, the publisher or the end of a session calls for. They are no fault. */
export function isIntendedDrop(reasonName: string | undefined): boolean {
  return reasonName === "denied" || reasonName === "hook" || reasonName === "expired" || reasonName === "session_ended";
}
