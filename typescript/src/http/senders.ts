// Chooses how a connection sends its requests.
import { channel } from "node:diagnostics_channel";
import http from "node:http";
import https from "node:https";
import { leanSender } from "./lean.js";
import { hasProxy, nodeSender, type Send, type SenderOptions, sendWithFetch } from "./send.js";
import type { Settings } from "./settings.js";

const isNodeJs = !process.versions.bun && !process.versions.deno;
/** The `fetch` of Node.js, which loads undici. Undefined if the program had replaced it before this import. */
const builtInFetch = /undici/i.test(String(globalThis.fetch)) ? globalThis.fetch : undefined;
/** The same for `request` of `node:http` and `node:https`. */
const [builtInHttp, builtInHttps] = [http, https].map(({ request }) =>
  /(new |Construct\()ClientRequest\b/.test(String(request)) ? request : undefined,
);
/** Its subscribers can still add headers to a request. */
const createdRequests = channel("http.client.request.created");

/** Whether a tracer, a mock or the program's own `fetch` expects to see requests, and perhaps to change them. */
function isIntercepted(): boolean {
  const isWrapped = http.request !== builtInHttp || https.request !== builtInHttps;
  return isWrapped || createdRequests.hasSubscribers || globalThis.fetch !== builtInFetch;
}

/** Whether an app uses the lean client now. It would bypass proxies and interceptors. */
export function usesLeanClient(): boolean {
  return isNodeJs && !isIntercepted() && !hasProxy();
}

/** For submits, messages, workers and relays, which avoid the cost of fetch unless they need its proxy. */
export function senderFor({ tls, followsProxy, isLean }: Settings, options?: SenderOptions): Send {
  if (followsProxy) return sendWithFetch;
  return isLean ? leanSender(tls) : nodeSender(tls, options);
}
