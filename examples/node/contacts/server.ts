// The web server. It has no login, so it listens only on this machine.
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { Client, setClient } from "hive-orchestration";
import { progressOf, saveUpload } from "./uploads.js";

const UPLOAD_BYTES_MAX = 10 << 20;
const PAGE = readFileSync(new URL("index.html", import.meta.url));

// By default, a call waits a minute for a node that is down.
setClient(new Client({ timeout: "3s" }));

type Reply = [status: number, body: object];

async function upload(request: IncomingMessage): Promise<Reply> {
  const length = request.headers["content-length"];
  if (!length) return [411, { message: "The request needs a Content-Length." }];
  if (Number(length) > UPLOAD_BYTES_MAX) return [413, { message: "The file is larger than 10 MiB." }];
  const content = await buffer(request);
  if (!isUtf8(content) || content.includes(0)) return [400, { message: "The file is not UTF-8 text." }];
  return [202, { id: await saveUpload(content.toString()) }];
}

async function route(request: IncomingMessage): Promise<Reply> {
  if (request.method === "POST" && request.url === "/uploads") return upload(request);
  const id = request.url?.match(/^\/uploads\/([\w-]+)$/)?.[1];
  const progress = request.method === "GET" && id && (await progressOf(id));
  return progress ? [200, progress] : [404, { message: "Not found." }];
}

const server = createServer(async (request, response) => {
  if (request.url === "/") return response.writeHead(200, { "content-type": "text/html" }).end(PAGE);
  const [status, body] = await route(request).catch((error): Reply => {
    console.error(error);
    return [503, { message: "The service is unavailable." }];
  });
  return response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
});
server.listen(Number(process.env.PORT ?? 3000), "127.0.0.1", () => {
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
});
