// The package on Windows and macOS. Only process.platform is simulated: paths, signals and files are those of Linux.
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Client } from "hive-orchestration";
import { Server } from "hive-orchestration/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { checkPath } from "../src/files/listing.js";
import { task } from "./declared.js";
import { sharedNode, temporaryFolder, work } from "./scene.js";

const { client, server } = await sharedNode();

function become(platform: NodeJS.Platform): void {
  const spy = vi.spyOn(process, "platform", "get").mockReturnValue(platform);
  onTestFinished(() => spy.mockRestore());
}

test.each(["..\\x", "C:x", "a:stream", ".. /x", "a./b", "NUL", "a/com1.txt", "aux .c", "a?", "a\nb"])(
  "only Windows refuses the path %j",
  (path) => {
    checkPath(path);
    become("win32");
    expect(() => checkPath(path)).toThrow("Windows does not allow");
  },
);

test("Windows takes ordinary names", () => {
  become("win32");
  for (const path of ["", ".git/config", "../up", "console/null.txt", "com10", "a b/größe 🐝"]) checkPath(path);
  checkPath("**/a?.*", { isGlob: true });
});

test("a refused download leaves nothing, and its files can still be read", async () => {
  const [source, target] = [temporaryFolder(), temporaryFolder()];
  writeFileSync(join(source, "nul.txt"), "text");
  const folder = await client.files.put(source);
  become("win32");
  await expect(client.files.get(folder, join(target, "copy"))).rejects.toThrow("Windows does not allow");
  expect(readdirSync(target)).toEqual([]);
  expect(`${await client.files.read(folder, "nul.txt")}`).toBe("text");
});

test("declared paths stay in the folder of the task", async () => {
  const idle = task("idle", () => {});
  const file = await client.files.put(Buffer.from("text"));
  await work([idle]);
  become("win32");
  const outputs = ["C:\\out", { glob: "..\\../*" }].map((o) => ({ outputs: { o } }));
  for (const options of [{ files: { "..\\..\\in": file } }, ...outputs]) {
    await expect(idle.run(undefined, options)).rejects.toThrow("Windows does not allow");
  }
});

test("a token file and a plan file may be UTF-16, as Windows PowerShell writes them", async () => {
  const folder = temporaryFolder();
  const write = (name: string, text: string) => {
    writeFileSync(join(folder, name), `\ufeff${text}\r\n`, "utf16le");
    return join(folder, name);
  };
  const body = { name: "app", role: "submitter" };
  const { secret } = await client.request<{ secret: string }>("POST", "/tokens", { body });
  const app = new Client({ url: server.url, tokenFile: write("token", secret) });
  expect(await app.request("GET", "/whoami")).toMatchObject({ name: "token app" });
  const text = "name: größe\r\nsteps:\r\n  - {name: one, type: nobody}";
  await app.submitPlanFile(write("plan.yaml", text));
});

test("a test server says that hived needs Linux", async () => {
  become("darwin");
  await expect(Server.start({ program: join(temporaryFolder(), "hived") })).rejects.toMatchObject({
    nextStep: expect.stringContaining("only on Linux"),
  });
});
