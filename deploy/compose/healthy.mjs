// The container's health check passes if all five services report that they are ready. Lost quorum is a state of the
// cluster, not of this container, so the container stays healthy then.

// This check runs every few seconds on the node's CPU share. Using `fetch`, or importing node:http, would load an HTTP
// client that costs more than the rest of the check.
const { get } = process.getBuiltinModule("node:http");

/** @param {number} port @returns {Promise<string | null>} */
function problemAt(port, signal = AbortSignal.timeout(2000)) {
  return new Promise((resolve) => {
    const fail = (/** @type {unknown} */ problem) => resolve(`${port}: ${String(problem)}`);
    get(`http://127.0.0.1:${port}/readyz`, { signal }, (response) => {
      const checkStatus = (/** @type {string[]} */ parts) =>
        response.statusCode === 200 ? resolve(null) : fail(parts.join(""));
      response.setEncoding("utf8").toArray().then(checkStatus, fail);
    }).on("error", (/** @type {NodeJS.ErrnoException} */ error) => {
      // A port that somebody floods closes its oldest connections.
      if (error.code === "ECONNRESET" || error.code === "EPIPE") resolve(problemAt(port, signal));
      else fail(error);
    });
  });
}

const problems = await Promise.all([7401, 7402, 7403, 7404, 7405].map((port) => problemAt(port)));
const found = problems.filter((problem) => problem !== null);
console.log(found.length === 0 ? "all five are ready" : found.join("; "));
process.exitCode = found.length === 0 ? 0 : 1;
