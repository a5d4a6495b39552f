// Puts a server that never answers in the place of a test node, and then starts the node again.
import { once } from "node:events";
import { createServer } from "node:net";

const { Server } = await import(process.env.PACKAGE.replace(/index(\.\w+)$/, "testing$1"));

const server = await Server.start();
await server.kill();
const silent = createServer().listen(Number(new URL(server.url).port), "127.0.0.1");
await once(silent, "listening");
await once(silent.close(), "close");
await server.restart();
await server.close();
console.log("replaced and restarted");
