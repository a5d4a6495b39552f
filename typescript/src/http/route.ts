// Whether a node is reached directly, or through the proxy that the JavaScript runtime applies to fetch.
import net from "node:net";
import tls from "node:tls";

const DIRECT_MS = 1000;
const PROXY_MS = 5000;
const { bun = "", deno = "" } = process.versions;
/** When a response is cut off, the `node:http` of an older Bun hangs, and that of an older Deno ends the process. */
const PREFERS_FETCH = /^1\.[0-4]\./.test(bun) || /^2\.[0-7]\./.test(deno);

export type Route = "direct" | "fetch";

/** By the node's URL. A route that has worked stays, so an outage of the node never moves its requests to a proxy. */
const routes = new Map<string, Route | Promise<Route>>();

function acceptsConnection(nodeUrl: string): Promise<boolean> {
  const { protocol, hostname, port } = new URL(nodeUrl);
  const host = hostname.replace(/^\[|\]$/g, "");
  return new Promise((resolve) => {
    const end = (isAccepted: boolean) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(isAccepted);
    };
    const socket: net.Socket =
      protocol === "https:"
        ? tls.connect({ host, port: Number(port || 443), servername: net.isIP(host) ? "" : host }, () => end(true))
        : net.connect({ host, port: Number(port || 80) }, () => end(true));
    const timer = setTimeout(end, DIRECT_MS, false);
    socket.on("error", () => end(false));
  });
}

/** The request has no token, so a node's refusal counts too. A proxy's own page does not. */
async function answersFetch(nodeUrl: string): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(PROXY_MS);
    const response = await fetch(`${nodeUrl}/api/v1/whoami`, { redirect: "error", signal });
    const { code } = (await response.json()) as { code?: unknown };
    return response.ok || code === "permission_denied";
  } catch {
    return false;
  }
}

function hasProxyVariable(): boolean {
  return Object.keys(process.env).some((name) => /^(https?|all)_proxy$/i.test(name));
}

async function workingRoute(nodeUrl: string): Promise<Route | undefined> {
  if (PREFERS_FETCH && (!hasProxyVariable() || (await answersFetch(nodeUrl)))) return "fetch";
  if (await acceptsConnection(nodeUrl)) return "direct";
  if (!(await answersFetch(nodeUrl))) return undefined;
  return (await acceptsConnection(nodeUrl)) ? "direct" : "fetch"; // the node may have started just now
}

async function findRoute(nodeUrl: string): Promise<Route> {
  const route = await workingRoute(nodeUrl).catch(() => undefined);
  if (route) routes.set(nodeUrl, route);
  else routes.delete(nodeUrl);
  return route ?? "direct"; // the request then reports why the node cannot be reached
}

/** The direct route, unless only the proxy reaches the node. A promise until one of them has worked. */
export function routeTo(nodeUrl: string): Route | Promise<Route> {
  const route = routes.get(nodeUrl) ?? findRoute(nodeUrl);
  routes.set(nodeUrl, route);
  return route;
}
