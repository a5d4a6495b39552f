// Reserves loopback ports for servers that start later, or start again.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

export interface ReservedPort {
  readonly port: number;
  /** Without this call, the port stays reserved until the process ends. */
  release(): void;
}

/**
 * A socket that does not listen stays bound to the port, so Linux chooses it for nobody else and refuses connections to
 * it. A server that names the port and sets SO_REUSEADDR can listen on it. Node.js cannot bind without listening, so
 * that socket is an accepted connection whose listener is closed.
 */
export async function reservePort(): Promise<ReservedPort> {
  const listener = createServer().listen({ host: "127.0.0.1", port: 0, exclusive: true });
  try {
    await once(listener, "listening");
    const { port } = listener.address() as AddressInfo;
    const peer = connect(port, "127.0.0.1").unref();
    const connected = new Promise((resolve) => peer.once("connect", resolve));
    const holder = await new Promise<Socket>((resolve, reject) => {
      peer.on("error", reject);
      listener.on("error", reject).on("connection", async (socket) => {
        await connected; // Bun and Deno know the peer's port only then
        if (socket.remotePort === peer.localPort) resolve(socket.on("error", reject).unref());
        else socket.destroy(); // a client of the port's previous server
      });
    });
    const release = () => {
      peer.destroy();
      holder.destroy();
    };
    return { port, release };
  } finally {
    listener.close();
  }
}
