// The conformance driver of examples/node/worker.mjs. Usage: http_driver.mjs describe|run [SETTINGS]
// The example runs as it is, with its own four slots. Only its function `greet` is replaced.
import { readFileSync } from "node:fs";
import { basicActions, perform } from "./basic_actions.mjs";

const FEATURES = ["cluster", "default_name", "drain", "http", "tokens"];

function fail({ message, is_retryable }) {
  throw Object.assign(new Error(message), { permanent: !is_retryable });
}

if (process.argv[2] === "describe") {
  console.log(JSON.stringify({ task_type: "greet", features: FEATURES }));
} else {
  globalThis.scenario = ({ folder, actions }, signal) =>
    perform({ ...basicActions(folder, () => signal), fail }, actions);
  const example = readFileSync(new URL("../../../examples/node/worker.mjs", import.meta.url), "utf8");
  await import(`data:text/javascript,${encodeURIComponent(`greet = globalThis.scenario;\n${example}`)}`);
}
