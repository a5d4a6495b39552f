// Chooses how a connection sends its requests.
import { leanSender } from "./lean.js";
import { nodeSender, type Send, type SenderOptions } from "./send.js";
import { IS_NODE_JS, type Settings } from "./settings.js";

/** The lean client, wherever it can serve. It knows no proxies, and reads only whole responses. */
export function senderFor(settings: Settings, options?: SenderOptions): Send {
  const general = nodeSender(settings, options);
  if (settings.proxyEnv || !IS_NODE_JS) return general;
  const lean = leanSender(settings.tls);
  return (url, request) => (request.headers.accept === "text/event-stream" ? general : lean)(url, request);
}
