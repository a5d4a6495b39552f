// Reports HTTP requests from their diagnostics channels. A request on a pooled connection creates no async resource.
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { ClientRequest, IncomingMessage } from "node:http";
import { REQUEST_CHANNEL } from "../../http/lean.js";

type OfFetch = { request: { completed: boolean } };
type OfHttp = { request: ClientRequest; response: IncomingMessage };

const failed = new WeakSet<object>();
const responses = new WeakMap<object, IncomingMessage>();

/** Calls `onRequest` in the context of each request's maker, until the returned function is called. */
export function watchRequests(onRequest: (isPending: () => boolean) => void): () => void {
  const onFetch = ({ request }: OfFetch) => onRequest(() => !request.completed && !failed.has(request));
  const listeners = Object.entries({
    [REQUEST_CHANNEL]: onFetch,
    "undici:request:create": onFetch,
    "undici:request:error": ({ request }: OfFetch) => failed.add(request),
    "http.client.request.created": ({ request }: OfHttp) =>
      onRequest(() => !request.destroyed && !responses.get(request)?.complete),
    "http.client.response.finish": ({ request, response }: OfHttp) => responses.set(request, response),
  }) as [string, (message: unknown) => void][];
  for (const [name, listener] of listeners) subscribe(name, listener);
  return () => {
    for (const [name, listener] of listeners) unsubscribe(name, listener);
  };
}
