/** The hosts' names. The API gives node ids, also inside its sentences, so the page puts the names in. */
import { HostNames } from "@quorate/contracts/host-names";
import { computed } from "@preact/signals";
import type { Failure } from "./api.ts";
import { lastStatus, machines } from "./feed.ts";

// Strings are compared by value, so `hostNames` stays the same object while an update arrives every second.
const nodesJson = computed(() =>
  JSON.stringify((lastStatus.value?.nodes ?? []).map(({ id, name }) => ({ id, name }))),
);
const vmNamesJson = computed(() => JSON.stringify((machines.value?.machines ?? []).map(({ vm }) => vm)));

export const hostNames = computed(
  () =>
    new HostNames(
      JSON.parse(nodesJson.value) as { id: number; name: string | null }[],
      JSON.parse(vmNamesJson.value) as string[],
    ),
);

export function failureLine({ message, hint }: Failure, hosts: HostNames): string {
  return hosts.inText(`${message} ${hint}`);
}
