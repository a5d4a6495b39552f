/** Where a client or worker reports trouble. */
export interface Logger {
  /** Gets outages, warnings from the node, and failed attempts that will be retried. */
  warn(message: string): void;
  /** Gets the last failure of a task, with what was thrown. Without this method, `warn` gets both as text. */
  error?(message: string, error: unknown): void;
}

export const consoleLogger: Logger = {
  warn: (message) => console.warn(`hive: ${message}`),
  error: (message, error) => console.error("%s\n", `hive: ${message}`, error),
};

let hasApp = false;

/** Makes every client log the node's advice. An app calls this, because it may share any client. */
export function alwaysShowAdvice(): void {
  hasApp = true;
}

/** Whether to log the node's remarks about correct calls. They would disturb a pipe, or make cron send mail. */
export function showsAdvice(logger: Logger): boolean {
  return hasApp || logger !== consoleLogger || Boolean(process.stderr.isTTY);
}

const WARNINGS_MAX = 1000;
const warned = new WeakMap<Logger, Set<string>>();

/** Warns of a mistake in a call, which a loop may repeat many times. */
export function warnOnce(logger: Logger, message: string): void {
  const earlier = warned.get(logger) ?? new Set();
  if (earlier.has(message) || earlier.size > WARNINGS_MAX) return;
  warned.set(logger, earlier.add(message));
  logger.warn(earlier.size > WARNINGS_MAX ? "further warnings about arguments are left out" : message);
}
