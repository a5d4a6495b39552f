import { signal } from "@preact/signals";
import { JsonBody, parseResponse } from "./json";

/** What the API says is wrong, or that it could not be reached. */
export class Problem extends Error {
  constructor(
    readonly status: number,
    readonly code: string,
    detail: string,
    readonly field?: string,
    readonly next?: string,
  ) {
    super(detail);
  }
}

const tokenKey = "hive-token";
export const readToken = () => sessionStorage.getItem(tokenKey) ?? "";
/** Set when the node does not know who asks: its own words. */
export const loginNeeded = signal<string | null>(null);
/** Whether that refusal is about a login at a proxy, which the page can renew only by being loaded again. */
export const isProxyLogin = signal(false);

export const setToken = (token: string) => {
  if (token === "") sessionStorage.removeItem(tokenKey);
  else sessionStorage.setItem(tokenKey, token);
};

/** Not `crypto.randomUUID`, which a page lacks unless it comes from localhost or over TLS. */
const newCallId = () => crypto.getRandomValues(new Uint32Array(4)).reduce((id, word) => id + word.toString(16).padStart(8, "0"), "");

/** A response whose status is good. */
export async function send(method: string, path: string, options: { body?: unknown; headers?: Record<string, string>; signal?: AbortSignal } = {}): Promise<Response> {
  const headers: Record<string, string> = { ...options.headers };
  const token = readToken();
  if (token) headers.Authorization = `Bearer ${token}`;
  // A browser sends a request again by itself if its connection breaks.
  if (method !== "GET") headers["Hive-Call-Id"] ??= newCallId();
  let response: Response;
  try {
    response = await fetch("api/v1" + path, {
      method,
      headers,
      signal: options.signal,
      body: options.body === undefined ? undefined : options.body instanceof JsonBody ? options.body.text : JSON.stringify(options.body),
    });
  } catch (failure) {
    if (options.signal?.aborted) throw failure;
    throw new Problem(0, "unreachable", "The node is not responding.");
  }
  if (response.ok) return response;
  const told = await response.json().catch(() => ({}));
  options.signal?.throwIfAborted(); // the body is missing, which would look like a proxy's answer
  if (response.status === 401) {
    // The proxy itself has answered, or the node has refused a token that the proxy added.
    isProxyLogin.value = told.code === undefined || (!token && told.field === "Authorization");
    loginNeeded.value = told.detail ?? "Your session has ended.";
  }
  throw new Problem(response.status, told.code ?? "", told.detail ?? response.statusText, told.field, told.next);
}

export async function request<T>(method: string, path: string, body?: unknown, signal?: AbortSignal): Promise<T> {
  const response = await send(method, path, { body, signal });
  const text = await response.text();
  return (text === "" ? {} : parseResponse(text)) as T;
}

/** Makes a change. The cluster carries out only one of the requests with this `callId`, and gives all the same response. */
export async function postOnce<T>(path: string, body: unknown, callId: string): Promise<T> {
  const response = await send("POST", path, { body, headers: { "Hive-Call-Id": callId } });
  return parseResponse(await response.text()) as T;
}

export const get = <T>(path: string, signal?: AbortSignal) => request<T>("GET", path, undefined, signal);

/** "?a=1&b=2" of what is set; a list becomes several fields. */
export function queryOf(fields: Record<string, string | number | boolean | string[] | undefined | null>): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(fields)) {
    if (Array.isArray(value)) for (const one of value) query.append(name, one);
    else if (value !== undefined && value !== null && value !== "" && value !== false) query.append(name, String(value));
  }
  const text = query.toString();
  return text ? "?" + text : "";
}
