/** Formats a moment in this host's time zone. The offset is part of it, because the reader may be in another zone. */
export function localTime(moment: string | number): string {
  const at = new Date(moment);
  if (Number.isNaN(at.getTime())) return String(moment);
  const offsetMinutes = -at.getTimezoneOffset();
  const shifted = new Date(at.getTime() + offsetMinutes * 60_000).toISOString();
  const offset = new Date(Math.abs(offsetMinutes) * 60_000).toISOString().slice(11, 16);
  return `${shifted.slice(0, 10)} ${shifted.slice(11, 19)} ${offsetMinutes < 0 ? "-" : "+"}${offset}`;
}
