import type { ComponentChildren } from "preact";
import { useErrorBoundary, useState } from "preact/hooks";
import { Redirect, Route, Switch, useLocation, useSearch } from "wouter-preact";
import { caller, mayNot } from "./api/caller";
import { cluster, link, now, status } from "./api/live";
import { loginNeeded } from "./api/request";
import { ClusterPage } from "./pages/cluster";
import { DefinitionPage, DefinitionsPage } from "./pages/definitions";
import { EventsPage } from "./pages/events";
import { LimitPage, QueuesPage } from "./pages/queues";
import { LoginPage } from "./pages/login";
import { OverviewPage } from "./pages/overview";
import { PlanPage } from "./pages/plan";
import { PlansPage } from "./pages/plans";
import { SchedulePage, SchedulesPage } from "./pages/schedules";
import { TaskPage } from "./pages/task";
import { TasksPage } from "./pages/tasks";
import { WorkersPage } from "./pages/workers";
import { Notices } from "./parts/actions";
import { nameInPath } from "./parts/address";
import { clockTime, dateTime } from "./parts/clock";
import { Page } from "./parts/page";
import { scopeText } from "./parts/scope";
import { duration } from "./parts/text";
import { ZoneSwitch } from "./parts/zone_switch";
import { SubmitPage } from "./runs/submit";
import { SearchBox } from "./search/box";
import { SearchPage } from "./search/page";
import { TypePage } from "./task_types/page";

const views: [href: string, name: string, operation: string][] = [
  ["/", "Overview", "GetStatus"],
  ["/tasks", "Tasks", "ListTasks"],
  ["/plans", "Plans", "ListPlans"],
  ["/definitions", "Definitions", "ListDefinitions"],
  ["/workers", "Workers", "ListWorkers"],
  ["/queues", "Queues and limits", "ListQueues"],
  ["/schedules", "Schedules", "ListSchedules"],
  ["/events", "Events", "ReadEvents"],
  ["/cluster", "Cluster", "GetClusterStatus"],
];

/** Takes the place of a view that the caller may not read. */
function Closed({ name }: { name: string }) {
  return (
    <Page title={name} name={name}>
      <p class="empty">
        You are not allowed to see this page. <a href="tasks">Go to the tasks</a>
      </p>
    </Page>
  );
}

/** Whether what the page shows is true, and since when it is not. */
function Banner() {
  const { state, since, why } = link.value;
  const wait = Math.max(0, Date.now() - since);
  void now.value; // moves it on
  if (state === "live") return <span class="link live">live</span>;
  if (state === "connecting") return <span class="link">connecting…</span>;
  if (state === "silent") return <span class="link silent">updated {duration(Math.floor(wait / 1_000) * 1_000)} ago</span>;
  return (
    <span class="link offline" role="alert" title={why}>
      offline since {clockTime(since)}
    </span>
  );
}

function Navigation() {
  const [path] = useLocation();
  const [isOpen, setOpen] = useState(false);
  const isHere = (view: string) => (view === "/" ? path === "/" : path === view || path.startsWith(view + "/") || (view === "/queues" && path.startsWith("/limits/")));
  const lead = cluster.value && cluster.value.role !== "standalone" ? `${cluster.value.cluster ?? ""} · node ${cluster.value.node_id} (${cluster.value.role})` : "";
  return (
    <header class="top">
      <a href="." class="brand">
        <img src="icon.svg" alt="" width="24" height="24" /> hive
      </a>
      <button type="button" class="menu" aria-expanded={isOpen} aria-controls="views" onClick={() => setOpen(!isOpen)}>
        Menu
      </button>
      <nav id="views" class={isOpen ? "open" : ""} aria-label="Views" onClick={(event) => event.target instanceof HTMLAnchorElement && setOpen(false)}>
        {views.filter(([, , operation]) => !mayNot(operation)).map(([href, name]) => (
          <a key={href} href={`.${href}`} aria-current={isHere(href) ? "page" : undefined}>
            {name}
          </a>
        ))}
        <ZoneSwitch />
      </nav>
      <SearchBox />
      <div class="about">
        <span class="quiet">{lead}</span>
        <Banner />
        <span class="quiet who">{caller.value?.name}</span>
      </div>
    </header>
  );
}

/** Tells of a fault in the place of the view that has it. */
function Guarded({ children }: { children: ComponentChildren }) {
  const [fault] = useErrorBoundary(console.error);
  if (!fault) return <>{children}</>;
  return (
    <Page title="This page cannot be shown" name="Error">
      <p class="problem" role="alert">
        {String(fault)}
      </p>
      <p>
        <a href="." target="_self">
          Go to the overview
        </a>
      </p>
    </Page>
  );
}

export function App() {
  const [path] = useLocation();
  useSearch(); // the skip link repeats the address
  if (loginNeeded.value !== null) return <LoginPage why={loginNeeded.value} />;
  const scope = scopeText(caller.value);
  const closed = views.find(([href, , operation]) => href === path && mayNot(operation));
  return (
    <>
      <a class="skip" href={`${location.pathname}${location.search}#main`}>
        Skip to content
      </a>
      <Navigation />
      {link.value.state === "offline" && (
        <p class="stale" role="alert">
          This data is stale: it was last updated at {dateTime(link.value.since)} ({link.value.why}). Reconnecting…
        </p>
      )}
      {status.value?.is_storage_full && (
        <p class="stale" role="alert">
          Storage is full, so the node rejects new work. See the Cluster page.
        </p>
      )}
      <main id="main">
        {scope && <p class="quiet scope">You see only your scope: {scope}.</p>}
        <Guarded key={path}>
          <Switch>
            {closed && <Route path={path}>{path === "/" ? <Redirect to="/tasks" replace /> : <Closed name={closed[1]} />}</Route>}
            <Route path="/" component={OverviewPage} />
            <Route path="/tasks" component={TasksPage} />
            <Route path="/tasks/:id">{({ id }) => <TaskPage key={id} id={id} />}</Route>
            <Route path="/types/:name">{({ name }) => <TypePage key={name} type={nameInPath()} />}</Route>
            <Route path="/plans" component={PlansPage} />
            <Route path="/plans/new" component={SubmitPage} />
            <Route path="/plans/:id">{({ id }) => <PlanPage key={id} id={id} />}</Route>
            <Route path="/definitions" component={DefinitionsPage} />
            <Route path="/definitions/:name">{({ name }) => <DefinitionPage key={name} name={nameInPath()} />}</Route>
            <Route path="/workers" component={WorkersPage} />
            <Route path="/queues" component={QueuesPage} />
            <Route path="/limits/:name">{({ name }) => <LimitPage key={name} name={nameInPath()} />}</Route>
            <Route path="/schedules" component={SchedulesPage} />
            <Route path="/schedules/:name">{({ name }) => <SchedulePage key={name} name={nameInPath()} />}</Route>
            <Route path="/events" component={EventsPage} />
            <Route path="/search" component={SearchPage} />
            <Route path="/cluster" component={ClusterPage} />
            <Route>
              <Page title="Page not found" name="Not found">
                <p>
                  <a href=".">Go to the overview</a>
                </p>
              </Page>
            </Route>
          </Switch>
        </Guarded>
      </main>
      <Notices />
    </>
  );
}
