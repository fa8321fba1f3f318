import { useEffect, useState } from "preact/hooks";

/** Returns `value` once it has stopped changing, so that typing does not send a request for each key. */
export function useDebounced<Value>(value: Value, delayMilliseconds = 200): Value {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), delayMilliseconds);
    return () => clearTimeout(timer);
  }, [value, delayMilliseconds]);
  return settled;
}
