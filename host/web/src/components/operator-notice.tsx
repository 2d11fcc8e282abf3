import { useResource } from "../api/resource";
import { Notice } from "./layout";

/** Warns that statuses are stale. An operator whose state is unknown may well be running. */
export function OperatorNotice() {
  const { data } = useResource<{ state: string; message: string }>("/api/ui/operator");
  if (data?.state !== "Down") return null;
  return (
    <Notice tone="warn" title="The operator is down">
      <p class="message">{data.message}</p>
      <p>States and health are as it last reported them. Check its Pods.</p>
    </Notice>
  );
}
