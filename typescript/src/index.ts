/**
 * The client, the worker and workflows. Start with {@link Hive}, which defines an application's tasks and workflows.
 * {@link Client} manages tasks, plans, schedules, queues and limits.
 *
 * @module
 */
import { setDirectCaller } from "./authoring/direct.js";
import { setCreateCheck } from "./base/creates.js";
import { setHeldEndWait } from "./base/held_end.js";
import { setWaitGuard } from "./client/wait_guard.js";
import { judgeCreate } from "./durable/checks/creates.js";
import { awaitHeldEnd } from "./durable/drivers/places.js";
import { callDirectly } from "./worker/direct_call.js";
import { guardWait } from "./worker/task_waits.js";

setDirectCaller(callDirectly);
setCreateCheck(judgeCreate);
setHeldEndWait(awaitHeldEnd);
setWaitGuard(guardWait);

export { Hive, type HiveOptions } from "./worker/app.js";
export type { BatchOptions } from "./durable/extensions/batches.js";
export type { ServeOptions } from "./durable/extensions/entities.js";
export type { DirectMessage, DirectOptions } from "./authoring/direct.js";
export type { CacheOptions } from "./client/cache.js";
export type { PlanFile, PlanFilter, PlanOptions, ScheduleAction, TaskFilter } from "./client/client.js";
export { Client, getClient, setClient } from "./client/client.js";
export type { EventOptions, HiveEvent } from "./client/events.js";
export type { AnswerOptions, Handle, MoveOptions, PlanHandle, Question } from "./client/handle.js";
export type { KeyedHandle, KeyedOptions } from "./client/keyed.js";
export type { PublishedOptions, PublishedState } from "./client/published.js";
export type { AskOptions } from "./client/requests.js";
export { type StreamItem, type StreamOptions, StreamView } from "./client/stream.js";
export type { PlanLike, StepRef } from "./client/plan.js";
export type { EarlierArrays, PlanFields, StepOptions, WithSteps } from "./authoring/plan_builder.js";
export { PlanBuilder } from "./authoring/plan_builder.js";
export type { LimitOptions, QueueOptions, ScheduleOptions, Throttle } from "./client/specs.js";
export type { WaitOptions } from "./client/waiter.js";
export type { Winner } from "./durable/api/context_calls.js";
export type { MessageTarget } from "./durable/api/messages.js";
export type { DurableStepOptions, StepArguments } from "./durable/api/step_calls.js";
export type { UndoCalls } from "./durable/api/undo.js";
export type { Started } from "./durable/api/handles.js";
export type { ArrayCounts, ChildArray, ChildOptions, ChildPlan } from "./durable/api/children.js";
export type { Approval } from "./durable/results/values.js";
export type { ErrorClass } from "./durable/results/typed_errors.js";
export type { IncomingRequest } from "./durable/api/requests.js";
export { Restarting } from "./durable/drivers/restarts.js";
export type { Retention } from "./base/retention.js";
export type { Submission } from "./base/submit_hooks.js";
export type { Duration, DurationText } from "./base/duration.js";
export {
  ApprovalRejectedError,
  type ErrorCode,
  HiveError,
  RequestError,
  RequestRejectedError,
  RequestTimeoutError,
  RequestUnansweredError,
  SignalTimeoutError,
  StepFailed,
  TaskCanceledError,
  TaskFailedError,
  TaskStoppedError,
} from "./base/errors.js";
export type { Files } from "./files/transfer.js";
/** The HTTP API's messages, generated from its OpenAPI document. */
export type * as Api from "./generated/api.js";
export type { RequestOptions } from "./http/connection.js";
export type { ClientOptions, Logger, TlsOptions } from "./http/settings.js";
export type { Amounts, ArrayOptions, Items, RetryOptions, TaskOptions } from "./base/options.js";
export type { Handler, TaskFunction } from "./authoring/task.js";
export { task, workflow } from "./base/deleted.js";
export type { Target, TaskConfig, TaskRef } from "./base/target.js";
export type { FileRef, Schema, Stored } from "./base/values.js";
export type { Rehearsal, RehearsedRun, RehearseOptions } from "./worker/rehearse.js";
export type { Around } from "./worker/services.js";
export type { Context, Share, TaskContext, WorkflowContext } from "./authoring/context.js";
export { TaskError, type TaskErrorOptions } from "./reports/failures.js";
export type { OnFailure } from "./worker/failure_log.js";
export { Worker, type WorkerOptions } from "./worker/worker.js";
export type { OutboxDatabase } from "./outbox/database.js";
/** Submits tasks in the application's own PostgreSQL transaction. */
export * as outbox from "./outbox/index.js";
