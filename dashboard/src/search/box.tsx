import { useEffect, useRef } from "preact/hooks";
import { useLocation } from "wouter-preact";
import { queryOf } from "../api/request";
import { useFields } from "../parts/address";

/** The search box at the top of every page. The key "/" moves the focus to it. */
export function SearchBox() {
  const [path, go] = useLocation();
  const [fields] = useFields();
  const input = useRef<HTMLInputElement>(null);
  const asked = path === "/search" ? (fields.get("q") ?? "") : "";
  useEffect(() => {
    if (input.current && (asked || document.activeElement !== input.current)) input.current.value = asked;
  }, [asked, path]);
  useEffect(() => {
    const jump = (event: KeyboardEvent) => {
      if (
        event.key !== "/" ||
        event.ctrlKey ||
        event.metaKey ||
        (event.target as Element).closest("input, textarea, select, dialog")
      )
        return;
      event.preventDefault();
      input.current?.focus();
      input.current?.select();
    };
    document.addEventListener("keydown", jump);
    return () => document.removeEventListener("keydown", jump);
  }, []);
  const submit = (event: Event) => {
    event.preventDefault();
    const text = input.current?.value.trim();
    if (text) go(`/search${queryOf({ q: text })}`);
  };
  return (
    <form class="search" onSubmit={submit}>
      <input
        ref={input}
        type="search"
        aria-label="Global search"
        aria-keyshortcuts="/"
        placeholder="Search"
        title="An id, part of a name, argument or label value, or key=value"
        enterKeyHint="search"
        autocomplete="off"
      />
    </form>
  );
}
