// The one format of dates and times, in the zone that the reader has chosen.
import { signal } from "@preact/signals";

const storageKey = "hive-time-zone";

function readChoice(): boolean {
  try {
    return localStorage.getItem(storageKey) === "utc";
  } catch {
    return false; // A report in a sandboxed frame has no storage.
  }
}

export const isUtc = signal(readChoice());

export function chooseUtc(wanted: boolean): void {
  isUtc.value = wanted;
  try {
    localStorage.setItem(storageKey, wanted ? "utc" : "local");
  } catch {
    // Without storage, the choice lasts until the page is closed.
  }
}

/** RFC 3339 text, or milliseconds since 1970. */
type Moment = string | number;

const offsetMinutes = (at: Moment): number => (isUtc.value ? 0 : -new Date(at).getTimezoneOffset());
const wallTime = (at: Moment): string => new Date(new Date(at).getTime() + offsetMinutes(at) * 60_000).toJSON() ?? "";

function zoneText(at: Moment): string {
  const minutes = offsetMinutes(at);
  if (!minutes) return "UTC";
  return (minutes < 0 ? "-" : "+") + new Date(Math.abs(minutes) * 60_000).toJSON().slice(11, 16);
}

/** "2027-03-28 03:00:00 +02:00" or "2027-03-28 01:00:00 UTC". */
export const dateTime = (at: Moment): string => `${wallTime(at).slice(0, 19).replace("T", " ")} ${zoneText(at)}`;

const clockEnds = { minutes: 16, seconds: 19, milliseconds: 23 };

/** The time of day from `dateTime`, for axes and logs. */
export const clockTime = (at: Moment, unit: keyof typeof clockEnds = "seconds"): string =>
  wallTime(at).slice(11, clockEnds[unit]);

export const zoneName = (): string => (isUtc.value ? "UTC" : Intl.DateTimeFormat().resolvedOptions().timeZone);

/** Converts a typed date, with an optional time and offset, to RFC 3339. Throws an error that names `field`. */
export function parseDateTime(field: string, text: string): string {
  const [, day, time = "00:00", seconds = ":00", zone] =
    text.trim().match(/^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d)(:\d\d)?)? ?(UTC|Z|[+-]\d\d:\d\d)?$/) ?? [];
  const wall = `${day}T${time}${seconds}`;
  const at = new Date(wall + (zone?.replace("UTC", "Z") ?? (isUtc.value ? "Z" : ""))).toJSON();
  // Date would turn February 30 into a day in March.
  if (!at || !new Date(`${wall}Z`).toJSON()?.startsWith(wall))
    throw new Error(`${field}: enter a date such as 2027-03-28, or a time such as 2027-03-28 14:30.`);
  return at;
}
