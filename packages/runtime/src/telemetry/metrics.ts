/**
 * Counters, gauges and histograms in the Prometheus text format. The format takes a dozen lines of code, whereas a
 * client library would cost each process more memory than all of its own state.
 */
import type { NodeId, ServiceName } from "@quorate/contracts";

type Labels<Label extends string> = Partial<Record<Label, string>>;

/** A metric's values by label set, in insertion order. */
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

  /** The samples, each as the suffix of the metric's name, its labels and its value. */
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
  /** This is called on every scrape. */
  lines(): Iterable<readonly [string, string, number]>;
}

/**
 * The process's metrics registry. Every series is labelled with service and node. Names follow the Prometheus
 * conventions: `quorate_`, the quantity and its unit, and `_total` for counters.
 */
export class Metrics {
  static readonly contentType = "text/plain; version=0.0.4; charset=utf-8";
  readonly #metrics: Metric[] = [];
  readonly #commonLabels: string;

  constructor(service: ServiceName | string, node: NodeId) {
    this.#commonLabels = labelText({ service, node: String(node) });
    // node_exporter exports the two unprefixed names too, and drops ours unless the help texts are exactly the same.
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

  /** Registers a counter whose values are maintained elsewhere. `collect` reports all of them on every scrape. */
  total<Label extends string = never>(
    name: string,
    help: string,
    _labels: readonly Label[],
    collect: (report: (labelled: Labels<Label>, count: number) => void) => void,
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
        const samples = [...lines()].map(([suffix, labels, value]) => {
          const all = labels === "" ? this.#commonLabels : `${labels},${this.#commonLabels}`;
          return `${name}${suffix}{${all}} ${value}\n`;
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
