import { type Client, Hive, TaskError } from "hive-orchestration";
import type { Server } from "hive-orchestration/testing";

export const clientOf = (server: Server): Client => server.client;
export const error = new TaskError("no", { cause: 1 });
const app = new Hive("typed");
export const greet = app.task("greet", (name: string) => `hello ${name}`);
// @ts-expect-error: the name must be a string
export const wrong = () => greet.invoke(1);

greet.invoke("Ada").then((text) => console.log(text.toUpperCase()));
