// Answers each DNS query for an IPv4 address in the zone `test` with 127.0.0.1, and serves TLS there: the name `api.test` leads
// to an API server, and any other to a folder. Prints the address of the TLS server.
// Arguments: the folder, the certificate, its key, the loopback address of the name server, and the port of the API server.
import { Buffer } from "node:buffer";
import { log } from "node:console";
import { createSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { argv } from "node:process";
import { pipeline } from "node:stream";
import { createServer as createTlsServer } from "node:tls";

const [folder, certificate, key, nameServer, apiPort] = argv.slice(2);
const HEADER_BYTES = 12;
const TYPE_A = 1;

// https://www.rfc-editor.org/rfc/rfc1035#section-4.1
function answer(query) {
  const nameEnd = query.indexOf(0, HEADER_BYTES);
  const isKnown = query.subarray(HEADER_BYTES, nameEnd).toString().endsWith("\x04test");
  const hasAddress = isKnown && query.readUInt16BE(nameEnd + 1) === TYPE_A;
  const header = [query[0], query[1], 0x81, isKnown ? 0x80 : 0x83, 0, 1, 0, Number(hasAddress), 0, 0, 0, 0];
  const record = hasAddress ? [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1] : [];
  return Buffer.from([...header, ...query.subarray(HEADER_BYTES, nameEnd + 5), ...record]);
}

const dns = createSocket("udp4", (query, peer) => dns.send(answer(query), peer.port, peer.address));
const files = createServer(async (request, response) => {
  const body = await readFile(join(folder, request.url)).catch(() => null);
  response.writeHead(body === null ? 404 : 200).end(body);
});
const tls = createTlsServer({ cert: readFileSync(certificate), key: readFileSync(key) }, (socket) => {
  if (socket.servername === "api.test") pipeline(socket, connect(Number(apiPort), "127.0.0.1"), socket, () => {});
  else files.emit("connection", socket);
});
dns.bind(53, nameServer, () => tls.listen(0, "127.0.0.1", () => log(`127.0.0.1:${tls.address().port}`)));
