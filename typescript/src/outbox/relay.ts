// biome-ignore-all lint/complexity/noArguments: checkArguments also needs those that have no parameter
import { checkArguments, checkMethods, optionsOf, promises, takes } from "../base/arguments.js";
import { HiveError, invalid } from "../base/errors.js";
import { Client, getClient } from "../client/client.js";
import { checkDatabase, loadDriver, type OutboxDatabase } from "./database.js";
import { RelayRun } from "./relay_run.js";

/** The signals that end a relay or a worker in good order. */
export const SIGNALS = ["SIGTERM", "SIGINT", "SIGHUP"] as const;

/** The cluster to which a {@link Relay} sends its rows, and the credentials that it uses. */
export interface RelayOptions {
  /** Gives the nodes and the logger. Default: `getClient()` at the start. */
  client?: Client;
  /** A token with the role `submitter`. Default: `HIVE_SUBMITTER_TOKEN`, or else the client's credentials. */
  submitterToken?: string;
}

const RELAY_OPTIONS = optionsOf<RelayOptions>()(["client", "submitterToken"]);

/** Creates the tasks of an outbox's committed rows, and then deletes the rows. Any number can share a table. */
export class Relay implements AsyncDisposable {
  readonly #database: OutboxDatabase;
  readonly #client: Client | undefined;
  readonly #token: string | undefined;
  #running: { run: RelayRun; done: Promise<void> } | undefined;

  /** Checks the options, and opens no connection. */
  constructor(database: OutboxDatabase, options: RelayOptions = {}) {
    checkArguments("new Relay", arguments, takes("database", RELAY_OPTIONS));
    const { client, submitterToken = process.env.HIVE_SUBMITTER_TOKEN } = options;
    checkDatabase(database);
    if (submitterToken !== undefined && (typeof submitterToken !== "string" || !/^[!-~]*$/.test(submitterToken))) {
      throw invalid("submitterToken", "must be printable ASCII without spaces", "check it or HIVE_SUBMITTER_TOKEN");
    }
    this.#database = database;
    this.#client = client;
    this.#token = submitterToken;
  }

  /** Relays in the background. Failures of the database, the nodes or the token are logged and retried. */
  start(): this {
    if (this.#running) throw new HiveError("failed_precondition", "the relay is already running");
    const run = this.#newRun();
    const done = run.serve().finally(() => {
      this.#running = undefined;
    });
    this.#running = { run, done };
    return this;
  }

  /** Relays until SIGTERM, SIGINT, SIGHUP or {@link stop}. Rejects if it needs `pg` and cannot load it. */
  async run(): Promise<void> {
    const done = this.start().#running?.done;
    const onSignal = () => void this.stop();
    for (const signal of SIGNALS) process.on(signal, onSignal);
    try {
      if (typeof this.#database === "string") await loadDriver();
      await done;
    } finally {
      for (const signal of SIGNALS) process.off(signal, onSignal);
      await this.stop();
    }
  }

  /**
   * Sends the rows that are due and that no other relay holds, and returns how many have a task now. Rejects if the
   * database or all nodes fail.
   */
  async drain(): Promise<number> {
    return this.#newRun().drain();
  }

  /** Finishes the current batch, or abandons it after 5 seconds. The relay can then be started again. */
  async stop(): Promise<void> {
    this.#running?.run.stop();
    await this.#running?.done;
  }

  /** Calls {@link stop} at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #newRun(): RelayRun {
    const { settings, logger } = Client.connectionOf(this.#client ?? getClient());
    if (!this.#token) return new RelayRun(this.#database, settings, logger);
    // A node ignores the token of a caller that shows a certificate.
    const tls = settings.tls && { ...settings.tls, certificate: undefined, key: undefined };
    return new RelayRun(this.#database, { ...settings, tls, token: this.#token }, logger);
  }
}

checkMethods("relay", Relay, {
  start: takes(),
  run: promises(),
  drain: promises(),
  stop: promises(),
});
