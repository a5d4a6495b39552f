// The commands `hive-orchestration relay` and `hive-orchestration outbox`.
import { parseArgs } from "node:util";
import { HiveError, invalid } from "../base/errors.js";
import { Client } from "../client/client.js";
import { checkDatabase, connect, type Queryable } from "./database.js";
import { Relay } from "./relay.js";
import { explain } from "./relay_log.js";
import { Session } from "./session.js";
import { createTable, discard, listRefused, type RefusedRow, retry, status } from "./table.js";

const HELP = `Usage: hive-orchestration relay DATABASE [--url URL] [--once]
       hive-orchestration outbox create DATABASE
       hive-orchestration outbox status DATABASE [-o json]
       hive-orchestration outbox retry|discard DATABASE (--key KEY | --all)

DATABASE is a postgresql:// URL. Put its password in PGPASSWORD. These commands need the package pg.

  relay           Create the tasks of committed rows until SIGTERM, with the token in HIVE_SUBMITTER_TOKEN
    --url URL     The nodes, separated by commas (default: HIVE_URL)
    --once        Send the rows that are due, and exit
  outbox create   Create the table unless it exists
  outbox status   Show the number of rows, the age of the oldest, and up to 100 errors
  outbox retry    Send set-aside rows again
  outbox discard  Delete set-aside rows

Exit status: 0 on success, 1 if refused rows remain after --once, 2 on any error.
`;
const TEXT = { type: "string" } as const;
const OUTPUT = { type: "string", short: "o", default: "text" } as const;
const FLAG = { type: "boolean" } as const;

type Result = [output: string, exitStatus: number];

function usageError(expected: string): HiveError {
  return new HiveError("invalid_argument", `expected ${expected}`, { nextStep: "see --help" });
}

function parse<Options extends Record<string, typeof TEXT | typeof FLAG>>(args: string[], options: Options) {
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const [database] = positionals;
  if (database === undefined || positionals.length > 1) throw usageError("one DATABASE");
  checkDatabase(database);
  return { values, database };
}

async function connected<Value>(database: string, action: (connection: Queryable) => Promise<Value>): Promise<Value> {
  const session = new Session(await connect(database));
  return action(session).finally(() => session.close());
}

function linesOf(rows: RefusedRow[]): string {
  const lines = rows.map(({ key, error, isSetAside }) => `${key}  ${isSetAside ? "set aside" : "retrying"}  ${error}`);
  return lines.map((line) => `${line.replace(/\p{Cc}/gu, " ")}\n`).join("");
}

async function relayCommand(args: string[]): Promise<Result> {
  const { values, database } = parse(args, { url: TEXT, once: FLAG });
  const relay = new Relay(database, { client: new Client({ url: values.url }) });
  if (!values.once) return relay.run().then(() => ["", 0]);
  const count = await relay.drain();
  const refused = await connected(database, listRefused);
  return [`rows relayed: ${count}\n${linesOf(refused)}`, refused.length > 0 ? 1 : 0];
}

async function statusText(connection: Queryable, isJson = false): Promise<string> {
  const { waiting, setAside, oldestAgeMs } = await status(connection);
  const rows = await listRefused(connection);
  const seconds = oldestAgeMs / 1000;
  if (!isJson) return `waiting: ${waiting}\noldest: ${seconds.toFixed(1)}s\nset aside: ${setAside}\n${linesOf(rows)}`;
  const refused = rows.map(({ isSetAside, ...others }) => ({ ...others, is_set_aside: isSetAside }));
  return `${JSON.stringify({ waiting, set_aside: setAside, oldest_age: seconds, refused })}\n`;
}

async function repairCommand(change: typeof retry, args: string[]): Promise<number> {
  const { values, database } = parse(args, { key: TEXT, all: FLAG });
  if ((values.key === undefined) === !values.all) throw usageError("either --key KEY or --all");
  const count = await connected(database, (connection) => change(connection, values.key ?? { all: true }));
  if (count === 0 && !values.all) throw invalid("--key", `no set-aside row has the key ${values.key}`);
  return count;
}

async function tableCommand([action, ...args]: string[]): Promise<string> {
  if (action === "create") return connected(parse(args, {}).database, createTable).then(() => "");
  if (action === "retry") return `rows to be retried: ${await repairCommand(retry, args)}\n`;
  if (action === "discard") return `rows discarded: ${await repairCommand(discard, args)}\n`;
  if (action !== "status") throw usageError("create, status, retry or discard");
  const { values, database } = parse(args, { output: OUTPUT });
  if (values.output !== "text" && values.output !== "json") throw invalid("--output", "must be text or json");
  return connected(database, (connection) => statusText(connection, values.output === "json"));
}

/** Runs a command. Every failure becomes a HiveError, which is printed without a stack. */
export async function runOutboxCommand(command: "relay" | "outbox", args: string[]): Promise<Result> {
  if (args.includes("--help") || args.includes("-h")) return [HELP, 0];
  try {
    return command === "relay" ? await relayCommand(args) : [await tableCommand(args), 0];
  } catch (cause) {
    throw new HiveError(cause instanceof HiveError ? cause.code : "unavailable", explain(cause), { cause });
  }
}
