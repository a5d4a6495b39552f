// What the HTTP API answers, as far as the pages use it. Fields that are not set are left out.
import type { JsonText } from "./json";
import type { JournalStatus, NamedFile } from "./workflow_types";

export type TaskState = "scheduled" | "blocked" | "queued" | "leased" | "running" | "completed" | "failed" | "canceled" | "skipped";
export type Counts = Record<string, number>;
type Timestamp = string;

export const taskStates: TaskState[] = ["scheduled", "blocked", "queued", "leased", "running", "completed", "failed", "canceled", "skipped"];
export const isFinal = (state: string) => ["completed", "failed", "canceled", "skipped"].includes(state);

export interface Activity {
  begin_at: Timestamp;
  created: number;
  started: number;
  completed: number;
  failed: number;
  retried: number;
  canceled: number;
  wait_p50_ms: number;
  wait_p99_ms: number;
}

export interface Status {
  version: string;
  uptime_ms: number;
  role: string;
  now_at: Timestamp;
  tasks: { type: string; by_state: Counts; held_up: number }[];
  workers_active: number;
  workers_draining: number;
  workers_lost: number;
  slots_total: number;
  slots_used: number;
  plans_by_state: Counts;
  event_seq_last: number;
  storage_used_bytes: number;
  storage_map_bytes: number;
  is_storage_full: boolean;
  data_dir: string;
  activity: Activity[];
  webhooks?: { name: string; state: string; failing_since_at?: Timestamp; events_given_up: number }[];
}

export interface Member {
  node_id: number;
  endpoint: string;
  role: string;
  is_leader: boolean;
  is_linked: boolean;
  match_index: number;
  lag: number;
  version?: string;
  trouble?: string;
  refusal?: string;
  clock_skew_ms: number;
}

export interface Cluster {
  cluster?: string;
  node_id?: number;
  role: string;
  leader_id?: number;
  leader_endpoint?: string;
  term: number;
  applied_index: number;
  log_last: number;
  failure?: string;
  exclusion?: string;
  waits_for?: string;
  members: Member[];
}

export interface PastAttempt {
  attempt: number;
  worker_id?: string;
  queued_at?: Timestamp;
  leased_at?: Timestamp;
  started_at?: Timestamp;
  ended_at?: Timestamp;
  reason?: string;
  text?: string;
}

export interface TaskStatus {
  state: TaskState;
  attempt: number;
  worker_id?: string;
  reason?: string;
  reason_text?: string;
  created_at: Timestamp;
  queued_at?: Timestamp;
  leased_at?: Timestamp;
  started_at?: Timestamp;
  finished_at?: Timestamp;
  due_at?: Timestamp;
  progress_ppm: number;
  progress_message?: string;
  plan_id?: string;
  is_plan_parent: boolean;
  is_array: boolean;
  has_result: boolean;
  log_bytes: number;
  created_by?: string;
  past_attempts: PastAttempt[];
  updated_at?: Timestamp;
  stage?: string;
  annotations?: Record<string, string>;
  error?: { type?: string; traceback?: string; attempt: number };
  rerun?: { count: number };
  journal?: JournalStatus;
  parent?: { task_id: string };
  has_children?: boolean;
  sub_plan?: { plan_id?: string };
  reused_task_id?: string;
  cache?: { source_task_id?: string; changed?: string[] };
}

export interface Task {
  id: string;
  spec: {
    title?: string;
    type: string;
    description?: string;
    payload?: JsonText;
    priority: number;
    queue?: string;
    labels: Record<string, string>;
    required_capabilities: string[];
    retry?: { max_attempts: number };
    limits: { name: string; key?: string; units: number }[];
    timeouts?: { queue_ms: number; run_ms: number; total_ms: number };
    files?: NamedFile["file"][];
    input_files?: { path: string; file?: NamedFile["file"] }[];
  };
  status: TaskStatus;
  result?: { payload?: JsonText; content_type?: string; files?: NamedFile[] };
  step_name?: string;
  items?: ItemCounts;
  item_states?: string;
  item?: JsonText;
  approvers?: string[];
  array_task_id?: string;
}

export interface ItemCounts {
  total: number;
  waiting: number;
  under_way: number;
  completed: number;
  failed: number;
  canceled: number;
  skipped: number;
}

export interface ErrorGroup {
  id: string;
  count: number;
  type: string;
  reason: string;
  message?: string;
  task_id: string;
  first_at: Timestamp;
  last_at: Timestamp;
}

export interface TaskList {
  tasks: Task[];
  next_page_token?: string;
  counts?: { total: number; by_state: Counts; is_at_least: boolean };
  error_groups?: ErrorGroup[];
  are_error_groups_partial?: boolean;
}

export interface Explanation {
  state: TaskState;
  reason?: string;
  summary: string;
  details: string[];
  tasks_ahead: number;
  expressions: { field: string; expression: string; value?: string; failure?: string; names: { name: string; value?: string }[] }[];
}

export interface Plan {
  id: string;
  spec: { name?: string; failure_policy?: string; step_count: number; first_step_task_id: string; arguments?: JsonText; definition?: string; definition_version?: number; parent_step_id?: string; parent_plan_id?: string; rerun_of_plan_id?: string };
  status: {
    state: string;
    reason_text?: string;
    created_at: Timestamp;
    finished_at?: Timestamp;
    steps_final: number;
    critical_path_ms: number;
    is_paused: boolean;
    created_by?: string;
  };
  steps_by_state: Counts;
  critical_path?: string[];
}

export interface StepColumns {
  states?: string;
  started: number[];
  finished: number[];
  workers: number[];
  worker_ids: string[];
  approvals: number[];
  names: string[];
  types: number[];
  type_names: string[];
  need_counts: number[];
  needs: number[];
}

export interface PlanPage {
  plan?: Plan;
  columns?: StepColumns;
  next_steps_offset: number;
}

export interface Worker {
  id: string;
  spec: { name: string; role?: string; slots: number; task_types: string[]; capabilities: string[]; labels: Record<string, string>; queues: string[]; grace_ms?: number; metadata?: JsonText };
  state: string;
  registered_at: Timestamp;
  ended_at?: Timestamp;
  last_heartbeat_at?: Timestamp;
  slots_used: number;
  tasks_ahead: number;
  hung?: { task_id: string }[];
  clock_skew_ms: number;
}

export interface Rate {
  count: number;
  per_ms: number;
}

export interface QueueView {
  queue: { name: string; max_running: number; rate?: Rate; is_paused: boolean; pause_text?: string; paused_by?: string; weight?: number; max_queued?: number };
  waiting: number;
  running: number;
  oldest_queued_at?: Timestamp;
  workers: number;
}

export interface LimitView {
  limit: { name: string; max_running: number; rate?: Rate; total?: number };
  is_set: boolean;
  keys_in_use: number;
  used: number;
  waiting: number;
}

export interface LimitKey {
  key?: string;
  max_running: number;
  rate?: Rate;
  used: number;
  waiting: number;
  state?: { held_until_at?: Timestamp; held_by?: string; hold_text?: string };
  holders: { task_id: string; units: number; since_at: Timestamp; worker_id?: string }[];
}

export interface Hold {
  name: string;
  reason?: string;
  created_by?: string;
  created_at?: Timestamp;
}

export interface Firing {
  fire_at: Timestamp;
  fire_time?: string;
  task_id?: string;
  skipped: number;
  message?: string;
  state?: TaskState;
}

export interface Schedule {
  spec: { name: string; cron: string[]; time_zone?: string; every_ms: number; task?: { title?: string; type: string }; plan?: { name?: string }; definition?: { name: string }; overlap?: string };
  status: {
    next_fire_at?: Timestamp;
    is_paused: boolean;
    pause_text?: string;
    last_fire_at?: Timestamp;
    last_task_id?: string;
    firings: number;
    skipped: number;
    recent: Firing[];
    waiting: Firing[];
    under_way: number;
  };
}

export interface BulkChange {
  id: number;
  looked_at: number;
  changed: number;
  refused: number;
  ended_at?: Timestamp;
  refusals: { message: string; count: number }[];
}

export interface WebhookPost {
  time_at: Timestamp;
  first_seq: number;
  last_seq: number;
  events: number;
  status: number;
  error?: string;
  took_ms: number;
}

export interface Webhook {
  name: string;
  url: string;
  is_paused: boolean;
  pause_text?: string;
  events_delivered: number;
  events_given_up?: number;
  warnings?: string[];
  failures: number;
  failing_since_at?: Timestamp;
  recent: WebhookPost[];
  given_up: WebhookPost[];
}

/** An event has one part besides these: task, workflow, worker, queue, ... */
export interface HiveEvent {
  seq: number;
  time_at: Timestamp;
  cursor: string;
  by?: string;
  [part: string]: unknown;
}
