// The ports of test nodes stay reserved while nothing listens on them.
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { expect, test } from "vitest";
import { freePorts, ownNode } from "./scene.js";

async function expectReserved(port: number): Promise<void> {
  // Node.js cannot bind without SO_REUSEADDR.
  const bind = `import socket; socket.socket().bind(("127.0.0.1", ${port}))`;
  expect(spawnSync("python3", ["-Sc", bind], { encoding: "utf8" }).stderr).toContain("Address already in use");
  await expect(once(connect(port, "127.0.0.1"), "connect")).rejects.toMatchObject({ code: "ECONNREFUSED" });
}

test("a port is reserved before and after a node listens on it", async () => {
  const [port = 0] = await freePorts(1);
  await expectReserved(port);
  const node = await ownNode({ env: { HIVE_NODE_LISTEN: `127.0.0.1:${port}` } });
  await node.kill();
  await expectReserved(port);
});

test("a killed node keeps its port for its restart", async () => {
  const node = await ownNode();
  const { url } = node;
  await node.kill(); // before any request, whose closed connection would also hold the port
  await expectReserved(Number(new URL(url).port));
  await node.restart();
  expect((await fetch(`${url}/api/v1/status`)).status).toBe(200);
});
