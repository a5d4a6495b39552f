import { useLocation, useSearch } from "wouter-preact";
import { navigate } from "wouter-preact/use-browser-location";

/**
 * Has links to views change the view instead of loading the page anew; one with a target is left to the browser. One listener
 * serves them all: wouter's own <Link> keeps, with its own, the rows among which it was first drawn, and those keep older ones.
 */
export const followLinks = () =>
  document.addEventListener("click", (event) => {
    const link = (event.target as Element).closest("a");
    const isPlain = event.button === 0 && !(event.ctrlKey || event.metaKey || event.altKey || event.shiftKey);
    if (!isPlain || event.defaultPrevented || !link || link.target || link.hash || link.origin !== location.origin) return;
    event.preventDefault();
    navigate(link.pathname + link.search);
  });

/** The path that the dashboard is published under, without the final slash: "" or "/hive". */
export const basePath = new URL(document.baseURI).pathname.slice(0, -1);

/** The name at the end of "/limits/NAME". wouter decodes the path by half, so that its own word for it is no name. */
export const nameInPath = () => decodeURIComponent(window.location.pathname.slice(basePath.length).split("/")[2]);

/**
 * The fields of the address, which is the state of the view: it can be sent to somebody, and the back button works.
 * `isStep`: the back button undoes the change. So it is with tabs, and not with filters.
 */
export function useFields(): [URLSearchParams, (change: Record<string, string | null>, isStep?: boolean) => void] {
  useSearch(); // has the view drawn again; what it answers is decoded by half
  const [path, go] = useLocation();
  const fields = new URLSearchParams(window.location.search);
  const change = (news: Record<string, string | null>, isStep = false) => {
    const next = new URLSearchParams(window.location.search);
    for (const [name, value] of Object.entries(news)) {
      if (value === null || value === "") next.delete(name);
      else next.set(name, value);
    }
    const text = next.toString();
    go(path + (text ? "?" + text : ""), { replace: !isStep });
  };
  return [fields, change];
}
