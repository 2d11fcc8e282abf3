import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { SessionInfo as Session } from "./documents";

export const SessionContext = createContext<Session | undefined>(undefined);

export function useSession(): Session {
  const session = useContext(SessionContext);
  if (!session) throw new Error("a screen was rendered before the session was loaded");
  return session;
}
