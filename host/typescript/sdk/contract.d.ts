// The imports of barbless:hooks, as ComponentizeJS presents them. A failed call throws an Error with a `payload`.

declare module "barbless:hooks/log@0.1.2" {
  export function write(level: string, message: string, fields: [string, string][]): void;
}

declare module "barbless:hooks/cluster@0.1.2" {
  export function get(apiVersion: string, kind: string, namespace: string, name: string): string | undefined;
  export function list(apiVersion: string, kind: string, namespace: string, labels: string, fields: string): string[];
}

declare module "barbless:hooks/http@0.1.2" {
  interface Message {
    headers: [string, string][];
    body: Uint8Array;
  }
  export function send(request: Message & { method: string; url: string; timeoutMs: number }): Message & { status: number };
}
