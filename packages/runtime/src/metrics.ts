/**
 * Counters and gauges as Prometheus reads them. A library would cost each process more memory than all that the process
 * keeps: the format is a dozen lines.
 */
import type { NodeId, ServiceName } from "@quorate/contracts";

type Labels<Label extends string> = Partial<Record<Label, string>>;

/** Values by their labels, in the order in which they came. */
class Series<Label extends string> {
  readonly #values = new Map<string, number>();

  protected add(labels: Labels<Label>, by: number): void {
    const key = labelText(labels);
    this.#values.set(key, (this.#values.get(key) ?? 0) + by);
  }

  protected put(labels: Labels<Label>, value: number): void {
    this.#values.set(labelText(labels), value);
  }

  reset(): void {
    this.#values.clear();
  }

  get lines(): Iterable<readonly [string, number]> {
    return this.#values;
  }
}

export class Counter<Label extends string = never> extends Series<Label> {
  inc(labels: Labels<Label> = {}, by = 1): void {
    this.add(labels, by);
  }
}

export class Gauge<Label extends string = never> extends Series<Label> {
  set(...[first, second]: [number] | [Labels<Label>, number]): void {
    if (typeof first === "number") this.put({}, first);
    else this.put(first, second ?? 0);
  }
}

export class Histogram {
  readonly #limits: readonly number[];
  readonly #counts: number[];
  #sum = 0;
  #count = 0;

  constructor(limits: readonly number[]) {
    this.#limits = limits;
    this.#counts = limits.map(() => 0);
  }

  observe(value: number): void {
    for (const [index, limit] of this.#limits.entries())
      if (value <= limit) this.#counts[index] = (this.#counts[index] ?? 0) + 1;
    this.#sum += value;
    this.#count += 1;
  }

  /** By what is added to the metric's name. */
  get lines(): (readonly [string, string, number])[] {
    const buckets = this.#limits.map(
      (limit, index) => ["_bucket", `le="${limit}"`, this.#counts[index] ?? 0] as const,
    );
    return [
      ...buckets,
      ["_bucket", 'le="+Inf"', this.#count],
      ["_sum", "", this.#sum],
      ["_count", "", this.#count],
    ];
  }
}

interface Metric {
  name: string;
  help: string;
  type: "counter" | "gauge" | "histogram";
  /** Read when scraped. */
  lines(): Iterable<readonly [string, string, number]>;
}

/**
 * One registry per process, every series labelled with service and node. Names: `quorate_` + what + unit,
 * counters end in `_total`, as Prometheus asks.
 */
export class Metrics {
  static readonly contentType = "text/plain; version=0.0.4; charset=utf-8";
  readonly #metrics: Metric[] = [];
  readonly #own: string;

  constructor(service: ServiceName | string, node: NodeId) {
    this.#own = labelText({ service, node: String(node) });
    // node_exporter has the two names without a prefix itself, and drops ours unless the descriptions are exactly its own.
    for (const name of ["quorate_process_resident_memory_bytes", "process_resident_memory_bytes"])
      this.gauge(name, "Resident memory size in bytes.", [], (gauge) => gauge.set(process.memoryUsage.rss()));
    for (const name of ["quorate_process_cpu_seconds_total", "process_cpu_seconds_total"])
      this.total(name, "Total user and system CPU time spent in seconds.", [], (record) => {
        const usage = process.cpuUsage();
        record({}, (usage.user + usage.system) / 1e6);
      });
    this.gauge("process_uptime_seconds", "Time since the process started", [], (gauge) =>
      gauge.set(process.uptime()),
    );
  }

  counter<Label extends string = never>(name: string, help: string, labels: readonly Label[] = []) {
    const counter = new Counter<Label>();
    if (labels.length === 0) counter.inc({}, 0);
    this.#metrics.push({ name, help, type: "counter", lines: () => plain(counter.lines) });
    return counter;
  }

  /** A count that is kept elsewhere: `collect` is called when the metric is scraped, and says all of it anew. */
  total<Label extends string = never>(
    name: string,
    help: string,
    _labels: readonly Label[],
    collect: (say: (labelled: Labels<Label>, count: number) => void) => void,
  ): void {
    const lines = () => {
      const counter = new Counter<Label>();
      collect((labelled, count) => counter.inc(labelled, count));
      return plain(counter.lines);
    };
    this.#metrics.push({ name, help, type: "counter", lines });
  }

  /** `collect` is called when the metric is scraped. */
  gauge<Label extends string = never>(
    name: string,
    help: string,
    labels: readonly Label[] = [],
    collect?: (gauge: Gauge<Label>) => void,
  ) {
    const gauge = new Gauge<Label>();
    if (labels.length === 0) gauge.set(0);
    const lines = () => {
      collect?.(gauge);
      return plain(gauge.lines);
    };
    this.#metrics.push({ name, help, type: "gauge", lines });
    return gauge;
  }

  histogram(name: string, help: string, limits: readonly number[]): Histogram {
    const histogram = new Histogram(limits);
    this.#metrics.push({ name, help, type: "histogram", lines: () => histogram.lines });
    return histogram;
  }

  text(): string {
    return this.#metrics
      .map(({ name, help, type, lines }) => {
        const head = `# HELP ${name} ${help.replaceAll("\\", "\\\\").replaceAll("\n", "\\n")}\n# TYPE ${name} ${type}\n`;
        const samples = [...lines()].map(([more, labels, value]) => {
          const all = labels === "" ? this.#own : `${labels},${this.#own}`;
          return `${name}${more}{${all}} ${value}\n`;
        });
        return head + samples.join("");
      })
      .join("\n");
  }
}

function plain(lines: Iterable<readonly [string, number]>): (readonly [string, string, number])[] {
  return [...lines].map(([labels, value]) => ["", labels, value] as const);
}

function labelText(labels: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(labels)
    .map(([name, value = ""]) => {
      const text = value.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
      return `${name}="${text}"`;
    })
    .join(",");
}
