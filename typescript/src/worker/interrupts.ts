// Runs code on the main thread although a handler blocks it. V8's inspector can interrupt JavaScript, a regular
// expression and Atomics.wait for that, but no native call such as execSync. It opens no port.
import type { Session } from "node:inspector";
import { createRequire } from "node:module";

/**
 * Evaluates an expression on the main thread, and resolves with its value. That may take for ever. Resolves with
 * undefined if the expression throws, or the runtime has no such inspector.
 */
export function interrupt<Value>(expression: string): Promise<Value | undefined> {
  return new Promise<Value | undefined>((resolve) => {
    const session: Session = new (createRequire(process.execPath)("node:inspector").Session)();
    session.connectToMainThread();
    session.post("Runtime.evaluate", { expression, returnByValue: true, silent: true }, (error, answer) => {
      resolve(error || answer.exceptionDetails ? undefined : answer.result.value);
      setImmediate(() => session.disconnect());
    });
  }).catch(() => undefined);
}
