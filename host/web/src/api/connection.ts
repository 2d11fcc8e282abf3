// Whether the server responds and accepts the token, as the latest request found it.

import { useEffect, useState } from "preact/hooks";
import type { ApiError } from "./client";

export type Connection = "live" | "disconnected" | "badToken";

let current: Connection = "live";
const listeners = new Set<(connection: Connection) => void>();

export function reportOutcome(error?: ApiError) {
  current = error?.isDisconnected ? "disconnected" : error?.reason === "BadToken" ? "badToken" : "live";
  for (const listener of listeners) listener(current);
}

export function useConnection(): Connection {
  const [connection, set] = useState(current);
  useEffect(() => {
    listeners.add(set);
    set(current);
    return () => listeners.delete(set);
  }, []);
  return connection;
}
