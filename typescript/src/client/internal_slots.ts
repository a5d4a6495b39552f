// Reads what JavaScript hides: a function's scopes and file, a bound function's target, and private fields.
// It asks V8's inspector within this thread, which answers at once and opens no port.
import type { Runtime, Session } from "node:inspector";
import { createRequire } from "node:module";
import { runInThisContext } from "node:vm";

const MAILBOX = "hive-orchestration.mailbox";

/** By script id. Listing the scripts is slow, so it is repeated only for an unknown id. */
const scriptUrls = new Map<string, string>();

interface Properties {
  internalProperties?: Runtime.InternalPropertyDescriptor[];
  privateProperties?: Runtime.InternalPropertyDescriptor[];
}

/** Throws in a runtime without that inspector. Call `close` after use. */
export class SlotReader {
  // Loaded only here, because the import itself fails in a Node.js that was built without the inspector.
  readonly #session: Session = new (createRequire(process.execPath)("node:inspector").Session)();
  /** Carries values between this code and the inspector, which knows them only by ids. */
  readonly #mailbox: { value?: unknown } = {};
  readonly #mailboxId: string | undefined;

  constructor() {
    this.#session.connect();
    this.#session.on("Debugger.scriptParsed", ({ params }) => scriptUrls.set(params.scriptId, params.url));
    const root = runInThisContext("globalThis"); // a test runner may give this module another one
    root[MAILBOX] = this.#mailbox;
    try {
      this.#mailboxId = this.#post("Runtime.evaluate", { expression: `globalThis["${MAILBOX}"]` }).result.objectId;
    } finally {
      delete root[MAILBOX];
    }
  }

  /** The private fields of an object, and those of its internal slots that `names` lists. */
  read(value: object, names: readonly string[]): [name: string, value: unknown][] {
    this.#mailbox.value = value;
    const { objectId } = this.#callOnMailbox("function () { return this.value; }");
    const found = this.#post<Properties>("Runtime.getProperties", { objectId, ownProperties: true });
    const internal = (found.internalProperties ?? []).filter(({ name }) => names.includes(name));
    return [...internal, ...(found.privateProperties ?? [])].map((slot) => {
      this.#callOnMailbox("function (value) { this.value = value; }", slot.value);
      return [slot.name, this.#mailbox.value];
    });
  }

  /** The URL or path of the script that a `[[FunctionLocation]]` lies in. Empty for evaluated code. */
  urlOf(location: unknown): string {
    const { scriptId } = location as { scriptId: string };
    if (!scriptUrls.has(scriptId)) {
      scriptUrls.set(scriptId, "");
      this.#post("Debugger.enable", {});
      this.#post("Debugger.disable", {});
    }
    return scriptUrls.get(scriptId) ?? "";
  }

  close(): void {
    this.#session.disconnect();
  }

  #callOnMailbox(functionDeclaration: string, argument: Runtime.CallArgument = {}): Runtime.RemoteObject {
    const call = { objectId: this.#mailboxId, functionDeclaration, arguments: [argument] };
    return this.#post("Runtime.callFunctionOn", call).result;
  }

  #post<Answer = { result: Runtime.RemoteObject }>(method: string, parameters: object): Answer {
    let answer: object | undefined;
    this.#session.post(method, parameters, (_error, result) => {
      answer = result;
    });
    if (!answer) throw new Error(`this runtime does not support ${method}`);
    return answer as Answer;
  }
}
