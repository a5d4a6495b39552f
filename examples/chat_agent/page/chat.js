// The conversation's id is in the address, so a reload or a second tab shows the same conversation.
if (!/^#[a-z0-9-]{1,64}$/.test(location.hash)) history.replaceState(null, "", `#${crypto.randomUUID()}`);
addEventListener("hashchange", () => location.reload());
const base = `/conversations/${location.hash.slice(1)}`;

const ENDINGS = {
  canceled: "This conversation was canceled. An operator can continue it.",
  failed: "This conversation has failed.",
};

const byId = (id) => document.getElementById(id);
const answered = new Set();
let question = null; // the message that the agent is answering
let items = []; // the stream's values for that answer
let unsent = null; // a message that was not acknowledged; sending it again uses the same key

/** Strings become text nodes, so nothing that a user or a model writes is read as HTML. */
function element(tag, className, ...children) {
  const node = Object.assign(document.createElement(tag), { className });
  node.append(...children);
  return node;
}

const turn = (asked, answer) => [element("p", "question", asked), element("p", "answer", answer)];

/** Each model call is one try of a step, and starts a new line. */
function answerSoFar() {
  const texts = new Map();
  for (const { try_id, value } of items) {
    if (value.type === "text") texts.set(try_id, (texts.get(try_id) ?? "") + value.text);
  }
  return [...texts.values()].join("\n");
}

/** The agent continues only when all its approvals are answered, so the open ones are at the end of the stream. */
function openApprovals() {
  const values = items.map((item) => item.value);
  const latest = values.slice(values.findLastIndex((value) => value.type !== "approval") + 1);
  return latest.filter(({ name }) => !answered.has(name));
}

function approvalBox({ name, prompt }) {
  const button = (label, isApproved) => {
    const node = element("button", "", label);
    node.onclick = async () => {
      if (await post("approvals", { name, is_approved: isApproved })) answered.add(name);
      render();
    };
    return node;
  };
  return element("div", "approval", element("code", "", prompt), button("Approve", true), button("Reject", false));
}

function render() {
  const isBusy = question !== null;
  byId("current").replaceChildren(...(isBusy ? turn(question, answerSoFar()) : []));
  byId("approvals").replaceChildren(...(isBusy ? openApprovals().map(approvalBox) : []));
  byId("send").disabled = isBusy;
  byId("approvals").scrollIntoView({ block: "end" });
}

async function post(path, body) {
  try {
    const headers = { "Content-Type": "application/json" };
    const response = await fetch(`${base}/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
    byId("status").textContent = response.ok ? "" : await response.text();
    return response.ok;
  } catch {
    byId("status").textContent = "The server cannot be reached. Please try again.";
    return false;
  }
}

const source = new EventSource(`${base}/events`);
function on(name, apply) {
  source.addEventListener(name, (event) => {
    apply(JSON.parse(event.data));
    render();
  });
}
on("history", (state) => {
  byId("history").replaceChildren(...state.turns.flatMap((one) => turn(one.question, one.answer)));
  byId("status").textContent = ENDINGS[state.ending] ?? "";
  question = state.question;
  items = [];
});
on("value", (item) => items.push(item));
// A try has failed, or its worker has died. The next try writes its text again.
on("discard", ({ try_id }) => {
  items = items.filter((item) => item.try_id !== try_id);
});
source.onerror = () => {
  byId("status").textContent = "Reconnecting…";
};

document.querySelector("form").onsubmit = async (event) => {
  event.preventDefault();
  const text = byId("text").value;
  if (unsent?.text !== text) unsent = { text, key: crypto.randomUUID() };
  if (await post("messages", unsent)) {
    unsent = null;
    if (byId("text").value === text) byId("text").value = "";
    if (question === null) byId("status").textContent = "Sent.";
  }
};
