// Serves a folder on the loopback interface, and prints its URL. Under /truncated/, an archive ends after half of its
// Content-Length.
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { join } from "node:path";

const server = createServer(async (request, response) => {
  const { pathname } = new URL(request.url, "http://localhost");
  const path = pathname.replace(/^\/truncated\//, "/");
  const body = await readFile(join(process.argv[2], path)).catch(() => null);
  if (body === null) return response.writeHead(404).end("not found\n");
  response.writeHead(200, { "Content-Length": body.length });
  if (path === pathname || !path.endsWith(".tar.xz")) return response.end(body);
  response.write(body.subarray(0, body.length >> 1), () => response.socket.end());
});
server.listen(0, "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}`));
