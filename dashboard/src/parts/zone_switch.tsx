import { chooseUtc, isUtc } from "./clock";

export const ZoneSwitch = () => (
  <select
    class="zone"
    aria-label="Show times in"
    title="Show times in local time or UTC"
    value={isUtc.value ? "utc" : "local"}
    onChange={(event) => chooseUtc(event.currentTarget.value === "utc")}
  >
    <option value="local">Local</option>
    <option value="utc">UTC</option>
  </select>
);
