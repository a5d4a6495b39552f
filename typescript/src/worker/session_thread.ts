// Opens a worker's session, sends its heartbeats, and moves it to another node after a failure. This runs on a thread
// of its own, so that a task that blocks the event loop does not cost the worker its tasks. The thread is also the
// worker's watchdog.
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { type HiveError, hasCode, isUnknownField } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import { backoffMs, Connection, NotReachedError } from "../http/connection.js";
import { senderFor } from "../http/senders.js";
import { Raw } from "../base/json.js";
import { warnOnce } from "../base/logger.js";
import { Routing } from "./routing.js";
import {
  clockOfParent,
  type ThreadData,
  type ThreadMessage,
  UPGRADE_WARNING,
  type WorkerMessage,
} from "./session_protocol.js";
import { Shared } from "./shared_memory.js";
import { Watch } from "./watch.js";

const ANSWER_MS = 5000;
const WARN_AFTER_MS = 3000;
const UPGRADE_CHECK_MS = 5000;

const { settings, spec, retiresAt, memory, started } = workerData as ThreadData;
const clockNs = clockOfParent(started);
const shared = new Shared(memory);
const worker = parentPort as MessagePort;
const tell = (message: ThreadMessage) => worker.postMessage(message);
const connection = new Connection(
  settings,
  { warn: (text) => tell({ kind: "warning", text }) },
  senderFor(settings),
);
const routing = new Routing((text) => connection.logger.warn(text));
const canMove = settings.urls.length > 1;

/** How long a node may take to answer before the worker moves. */
let patienceMs = 500;
let { incarnation } = spec;
let endPause = () => {};
/** The number of the last session that a node did not have when the worker asked. */
let unknownSession: number | undefined;
let outdatedSession: number | undefined;

const watch = new Watch(workerData as ThreadData, shared, { connection, tell, beatNow: () => endPause() });

worker.on("message", (message: WorkerMessage) => {
  if (message.watchesHeldEnds) return void watch.watchHeldEnds();
  unknownSession = message.unknownSession ?? unknownSession;
  outdatedSession = message.outdatedSession ?? outdatedSession;
  watch.health = message.health ?? watch.health;
  if (message.hasEnded) watch.isEndingProcess = true;
  if (message.leaves) void watch.leave();
  endPause();
});

/** A live worker of another token has the name. After a crash and a new token, that ends with its grace. */
function isNameInUse(error: unknown): error is HiveError {
  return hasCode(error, "permission_denied") && (error.field === "name" || error.field === "spec.name");
}

/** Whether the node is too old to know a field that every worker sends. Logs that once. */
function isOlderNode(error: unknown): boolean {
  if (isUnknownField(error)) warnOnce(connection.logger, `${UPGRADE_WARNING}: ${error.message}`);
  return isUnknownField(error);
}

function isRefusedForGood(error: unknown): error is HiveError {
  if (hasCode(error, "resource_exhausted")) return error.field === "quota"; // otherwise the node is only busy
  return hasCode(error, "invalid_argument", "permission_denied", "already_exists") && error.field !== "rules_level";
}

/**
 * Registering can take seconds during an election, so its timeout is too long to skip a frozen node. That node would
 * also register the worker when it thaws. So a quick request goes first.
 */
async function probe(url: string, timeoutMs: number): Promise<number> {
  const began = performance.now();
  await connection.once(url, { method: "GET", path: "/whoami" }, timeoutMs).catch((error) => {
    if (!hasCode(error, "not_found", "permission_denied")) throw error; // the registration explains a refusal
  });
  return performance.now() - began;
}

async function openAt(url: string, probeTimeoutMs: number): Promise<Api.Session> {
  const probeMs = canMove ? await probe(url, probeTimeoutMs) : 0;
  const body = {
    ...spec,
    incarnation,
    lifetime_ms: retiresAt && Math.max(retiresAt - Date.now(), 1),
    running: new Raw(shared.held),
  };
  // The worker resolves markers, because only it can pass bytes or `undefined` inside an input.
  const request = { method: "POST", path: "/sessions", body, headers: { "hive-markers": "keep" } };
  const sentNs = clockNs();
  const session = await connection.once<Api.Session>(url, request, ANSWER_MS);
  shared.heardNs = sentNs;
  patienceMs = Math.max(session.grace_ms / 4, 2 * probeMs); // a distant node is not a silent one
  return session;
}

async function open(): Promise<Api.Session> {
  let warnsAt = performance.now() + WARN_AFTER_MS;
  let isNameWarned = false;
  for (let failures = 0; ; ) {
    const rounds = Math.floor(failures / settings.urls.length);
    try {
      const timeoutMs = Math.min(patienceMs * (rounds + 1), ANSWER_MS);
      return await openAt(connection.url, timeoutMs);
    } catch (error) {
      if (isNameInUse(error)) {
        if (!isNameWarned) connection.logger.warn(`the worker waits until its name is free: ${error.message}`);
        isNameWarned = true;
      } else if (isOlderNode(error)) {
        warnsAt = Number.POSITIVE_INFINITY;
      } else if (isRefusedForGood(error)) {
        throw error;
      } else if (performance.now() > warnsAt) {
        warnsAt = Number.POSITIVE_INFINITY;
        connection.logger.warn(`the worker cannot register with any node; retrying: ${(error as Error).message}`);
      }
      connection.leave(connection.url);
      if (++failures % settings.urls.length === 0) await sleep(backoffMs(rounds + 1));
    }
  }
}

/** Opens sessions until the worker's requests reach one. */
async function openChecked(): Promise<Api.Session> {
  for (;;) {
    const holdsTasks = shared.held !== "[]";
    const pauseMs = routing.pauseMs(holdsTasks);
    if (pauseMs > 0) await sleep(pauseMs);
    if (routing.needsNewIncarnation(holdsTasks)) incarnation = randomInt(1, 2 ** 48);
    const session = await open();
    const { url } = connection;
    const request = { method: "POST", path: `/sessions/${session.session_id}/heartbeat`, body: {} };
    if (await routing.check(url, () => connection.once(url, request, patienceMs))) return session;
  }
}

/**
 * Sends heartbeats until the session is lost, or its node is silent or cut off from the leader.
 *
 * The leader last heard of the worker up to a quarter of the grace before a node froze. The pause takes an eighth and
 * the timeout a quarter, which leaves more than a third to register elsewhere.
 */
async function keep(url: string, path: string, graceMs: number): Promise<void> {
  const openedAt = performance.now();
  for (let answeredAt = performance.now(); ; ) {
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, watch.hasNews ? 0 : Math.min(graceMs / 8, 1000));
      endPause = () => resolve(clearTimeout(timer));
    });
    if (outdatedSession === shared.session) {
      await connection.once(url, { method: "DELETE", path }, ANSWER_MS).catch(() => {});
      incarnation = randomInt(1, 2 ** 48); // if the request has failed, the old one is still draining
      return;
    }
    // Behind a load balancer, heartbeats can reach the session although the worker's requests do not.
    if (unknownSession === shared.session) {
      routing.noteLeft(url, performance.now() - openedAt, true);
      return;
    }
    try {
      const request = { method: "POST", path: `${path}/heartbeat`, body: watch.takeNews() };
      const sentNs = clockNs();
      const answer = await connection.once<Api.SessionHeartbeatResult>(url, request, canMove ? patienceMs : ANSWER_MS);
      answeredAt = performance.now();
      if (!answer.should_move) shared.heardNs = sentNs;
      if (answer.cancel.length > 0) tell({ kind: "cancel", attempts: answer.cancel });
      watch.noteAnswer(answer);
      if (answer.should_move && canMove) break;
    } catch (error) {
      if (isOlderNode(error)) outdatedSession = shared.session;
      if (hasCode(error, "not_found")) {
        routing.noteLeft(url, performance.now() - openedAt, error.field === "session_id");
        return;
      }
      const isNodeGone = canMove ? hasCode(error, "unavailable") : error instanceof NotReachedError;
      if (isNodeGone || performance.now() - answeredAt > graceMs) break;
    }
  }
  routing.noteLeft(url, performance.now() - openedAt, false);
  connection.leave(url);
}

async function keepRegistered(): Promise<void> {
  for (let number = 1; !watch.isEndingProcess; number++) {
    const session = await openChecked();
    for (const text of number === 1 ? (session.warnings ?? []) : [])
      connection.logger.warn(`the worker may not get the tasks that it is meant for: ${text}`);
    const { url } = connection;
    const path = `/sessions/${session.session_id}`;
    shared.session = number;
    tell({ kind: "opened", number, url, path, graceMs: session.grace_ms, kept: session.kept });
    watch.enter({ url, path });
    await keep(url, path, session.grace_ms);
    watch.enter(undefined);
    shared.session = 0;
    tell({ kind: "left" });
    if (outdatedSession === number) await sleep(UPGRADE_CHECK_MS);
  }
}

keepRegistered().catch(({ code, message, field }: HiveError) =>
  tell({ kind: "refused", refusal: { code, message, field } }),
);
