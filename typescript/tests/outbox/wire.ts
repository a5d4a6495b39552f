// A loopback proxy, with which a test stops a program at one message.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** Sees each piece of traffic, which waits for the result. `"cut"` drops the piece, and closes its connection. */
export type Inspect = (text: string, direction: "request" | "response") => Promise<"cut" | "pass">;

/** Forwards to the port of a URL, and gives the same URL with its own port. */
export async function openWire(target: string, inspect: Inspect): Promise<{ url: string; close(): void }> {
  const url = new URL(target);
  const port = Number(url.port);
  async function forward(from: Socket, to: Socket, direction: "request" | "response"): Promise<void> {
    for await (const piece of from) {
      if ((await inspect(piece.toString("latin1"), direction)) === "cut") return;
      to.write(piece);
    }
  }
  const server = createServer({ noDelay: true }, async (client) => {
    const upstream = connect({ host: "127.0.0.1", port, noDelay: true });
    for (const socket of [client, upstream]) socket.on("error", () => {});
    await Promise.race([forward(client, upstream, "request"), forward(upstream, client, "response")]).catch(() => {});
    for (const socket of [client, upstream]) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  url.port = String((server.address() as AddressInfo).port);
  return { url: url.href, close: () => server.close() };
}
