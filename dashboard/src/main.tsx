import { render } from "preact";
import { Router } from "wouter-preact";
import { startLive } from "./api/live";
import { App } from "./app";
import { basePath, followLinks } from "./parts/address";
import { isolateText } from "./parts/direction";
import "./style.css";

// A direct visit, past the proxy, lacks the path that links are relative to.
if (!`${location.pathname}/`.startsWith(`${basePath}/`)) history.replaceState(null, "", basePath + location.pathname + location.search);

startLive();
followLinks();
isolateText();
render(<Router base={basePath}><App /></Router>, document.getElementById("app")!);
