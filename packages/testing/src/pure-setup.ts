// The vitest setup file of the pure tests.
import { afterAll, afterEach } from "vitest";
import { forbidImpureCalls, takeAttempts } from "./purity-guard.ts";

forbidImpureCalls();

function failOnAttempt(): void {
  const [first] = takeAttempts();
  if (first !== undefined) throw first;
}

afterEach(failOnAttempt);
afterAll(failOnAttempt);
