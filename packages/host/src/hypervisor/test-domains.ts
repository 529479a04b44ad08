/** The transient domains with which Quorate tests a host. They never count as VMs. */

export const START_TEST_DOMAIN = "quorate-start-test";

export function selfTestDomain(id: string): string {
  return `quorate-self-test-${id}`;
}

export function isTestDomain(name: string): boolean {
  return name === START_TEST_DOMAIN || name.startsWith(selfTestDomain(""));
}
