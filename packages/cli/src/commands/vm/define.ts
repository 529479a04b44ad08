import { nameOf } from "@quorate/host/identity";
import { discoverDomains, type NodeDirs } from "@quorate/queries";
import {
  type DefinitionChange,
  type Issuer,
  type NodeId,
  QuorateError,
  quotedForShell,
} from "@quorate/contracts";
import { coalesced } from "@quorate/contracts/jobs";
import { type Bus, issuer, issuerForEach, repeatIfUnanswered, retryTransient } from "@quorate/runtime";
import { definitionToManage } from "@quorate/core-vm";
import { changesText, checkDefinitions } from "./definition-changes.ts";
import {
  readDefinitionFile,
  readDefinitionInput,
  refuseTooLarge,
  STANDARD_INPUT,
  withDefinitionSource,
} from "./definition-file.ts";
import {
  type FirstStart,
  firstStarts,
  firstStartsText,
  firstStartText,
  STOPPED,
  UNKNOWN,
} from "./first-start.ts";
import type { CommandResult } from "../../output.ts";
import type { ShowProgress } from "../../progress-bar.ts";
import { sendInWindow } from "./request-window.ts";
import { asFailure, failuresExit, failuresJson, failuresText, isNodeFailure } from "./outcomes.ts";
import { type DefinitionNotes, notesText } from "./definition-notes.ts";
import { readStamp } from "./definition-stamp.ts";
import { unmetNeeds } from "./unmet-needs.ts";
import { nodeNamed, withVms } from "./vms.ts";
import { nodeToAsk, pendingJson, pendingText } from "./pending.ts";
import { watchReplacement } from "./replacement-warning.ts";

/** The node needs this time to validate the definition, install the VM's nftables rules and disable its autostart. */
export const DEFINE_LIMIT_MS = 15_000;

export interface DefineOptions {
  readonly prio?: number;
  readonly stopped?: boolean;
  readonly node?: string;
  /** The master chooses the host for the first start, as it does for several files. */
  readonly anywhere?: boolean;
  readonly domain?: string;
  readonly dryRun?: boolean;
  /** A file may undo what was changed since `vm dumpxml` printed it, and name a disk with old data. */
  readonly force?: boolean;
  /** Called with each VM's name before anything is printed about it. */
  readonly onName?: (vm: string) => void;
  /** Called only for several files. */
  readonly onProgress?: ShowProgress;
}

type Given = ReturnType<typeof readStamp>;

interface Sending extends DefineOptions {
  readonly by: Issuer;
  /** The node that gets the request. */
  readonly via: NodeId;
  readonly undefine?: boolean;
  readonly isOnlyFile?: true;
  /** Called when a request has got no answer and is sent again. */
  readonly onRepeat?: () => void;
}

interface DefinedVm extends DefinitionNotes {
  readonly vm: string;
  readonly node: NodeId;
  /** A quorum has stored the definition, but the VM's host has not confirmed it yet. */
  readonly pending?: true;
  readonly changed: boolean;
  /** Missing if the answer to the first request was lost, because a repeated request finds nothing to change. */
  readonly changes?: readonly DefinitionChange[];
}

/**
 * Defines managed VMs on this node or on the one named. A known VM gets the new definition. The files are read on this
 * host; `domain` names a domain in that node's libvirt.
 */
export async function defineVms(
  paths: NodeDirs,
  files: readonly string[],
  options: DefineOptions,
): Promise<CommandResult> {
  const { domain } = options;
  if ((files.length === 0) === (domain === undefined)) {
    const hint = "Write: quorate vm define FILE..., or: quorate vm define --domain NAME";
    throw new QuorateError("USAGE", "Name either XML files or one libvirt domain.", hint);
  }
  const [file] = files;
  const isPiped = files.includes(STANDARD_INPUT.file);
  if (isPiped && files.length > 1)
    throw new QuorateError(
      "USAGE",
      "Standard input (-) cannot be combined with files.",
      "Run the command twice.",
    );
  // A single file is read first, so that its errors are reported even if the node is not running.
  const read =
    file === undefined || files.length > 1
      ? null
      : isPiped
        ? await readDefinitionInput()
        : readDefinitionFile(file);
  const source = isPiped ? STANDARD_INPUT.name : (file ?? `the definition of ${domain ?? "?"}`);
  return withVms(paths, async (bus, { nodeId }) => {
    const node = options.node === undefined ? nodeId : await nodeNamed(bus, nodeId, options.node);
    if (files.length > 1) {
      if (options.dryRun !== true) return await defineAll(bus, node, files, options);
      return await checkDefinitions(
        bus,
        node,
        files.map((name) => ({
          name,
          ...readStamp(readDefinitionFile(name), name, issuer(), options.force),
        })),
        options,
      );
    }
    const { note = "", ...given }: Given & { note?: string } =
      read === null
        ? await definitionOfDomain(bus, node, domain ?? "")
        : readStamp(read, file ?? "", issuer(), options.force);
    if (options.dryRun === true)
      return await checkDefinitions(bus, node, [{ name: source, ...given }], options);
    // The definition of a VM that was managed already may hold an edit, so it stays.
    const undefine = domain !== undefined && note === "";
    const via = await nodeToAsk(bus, nodeId, node);
    const sending: Sending = { ...options, by: issuer(), via, undefine, isOnlyFile: true };
    const defined = await define(bus, node, source, given, sending);
    const start = (await startsOf(bus, [defined], options))(defined);
    return {
      json: withStart(defined, start),
      text: `${firstStartText(defined.vm, start, askedFor(defined, start, options))}${defined.changed ? "" : " Nothing was changed."}\n${note}${warningsOf(defined)}`,
    };
  });
}

/** The node that was asked to start the VM. None was for a VM that is known already, or that may start anywhere. */
function askedFor({ node, changes }: DefinedVm, { runsOn }: FirstStart, { anywhere }: DefineOptions): NodeId {
  return anywhere === true || changes?.includes("new") === false ? (runsOn ?? node) : node;
}

/**
 * Defines each file independently: an error in one does not stop the others, but a node that no longer answers does.
 * A file that was not tried has no result.
 */
async function defineEach(bus: Bus, node: NodeId, files: readonly string[], options: DefineOptions) {
  const results = new Map<number, DefinedVm | QuorateError>();
  const issuerFor = issuerForEach(files);
  const chooseNode = coalesced(() => nodeToAsk(bus, bus.nodeId, node));
  let hasAnswered = false;
  options.onProgress?.(0, files.length);
  await sendInWindow(files.entries(), async ([index, file]) => {
    let wasRepeated = false;
    const sending = {
      ...options,
      anywhere: options.node === undefined,
      by: issuerFor(file),
      onRepeat: () => (wasRepeated = true),
    };
    const send = async () =>
      define(bus, node, file, readStamp(readDefinitionFile(file), file, sending.by, options.force), {
        ...sending,
        via: await chooseNode(),
      });
    // A node that has answered before is waited for, or a lost connection would fail all remaining files at once.
    const result = await retryTransient(send, hasAnswered ? ["BUS_UNREACHABLE"] : []).catch(asFailure);
    results.set(index, result);
    options.onProgress?.(results.size, files.length);
    if (!(result instanceof QuorateError)) hasAnswered = true;
    else if (isNodeFailure(result)) return "stop";
    return wasRepeated ? "repeated" : "answered";
  });
  return files.map((name, index) => ({ name, result: results.get(index) }));
}

async function defineAll(
  bus: Bus,
  node: NodeId,
  files: readonly string[],
  options: DefineOptions,
): Promise<CommandResult> {
  const results = await defineEach(bus, node, files, options);
  const defined = results.flatMap(({ result }) => (result instanceof QuorateError ? [] : (result ?? [])));
  const failed = results.flatMap(({ name, result }) =>
    result instanceof QuorateError ? { name, error: result } : [],
  );
  const untried = results.flatMap(({ name, result }) => (result === undefined ? name : []));
  const warned = defined.flatMap((each) => {
    const warnings = warningsOf(each);
    return warnings === "" ? [] : [`${each.vm}:\n${warnings}`];
  });
  const failures = failuresJson("file", failed, untried);
  const isKnown = failures.unknown.length === 0;
  const startOf = await startsOf(bus, defined, options);
  const unchanged = defined.filter(({ changed }) => !changed).length;
  const kept =
    unchanged === 0
      ? ""
      : unchanged === defined.length && isKnown
        ? " Nothing was changed."
        : ` Unchanged: ${unchanged}.`;
  const changed = unchanged < defined.length || !isKnown;
  return {
    json: {
      changed,
      machines: defined.map((each) => withStart(each, startOf(each))),
      ...failures,
    },
    text: `${isKnown ? "" : "At least "}${defined.length} of ${files.length} VMs are managed by Quorate${firstStartsText(defined.map(startOf))}.${kept}\n${warned.join("")}${failuresText("defined", failed, untried)}`,
    ...failuresExit(failed, changed),
  };
}

async function startsOf(bus: Bus, defined: readonly DefinedVm[], { stopped }: DefineOptions) {
  if (stopped === true) return () => STOPPED;
  const names = defined.map(({ vm }) => vm);
  const awaited = defined.flatMap(({ vm, changed }) => (changed ? vm : []));
  const starts = await firstStarts(bus, bus.nodeId, names, awaited);
  return ({ vm }: DefinedVm) => starts.get(vm) ?? UNKNOWN;
}

/** In the result, `node` is the host that runs the VM or, if it is not running, the host that stores its record. */
function withStart(defined: DefinedVm, { runsOn }: FirstStart) {
  return { ...defined, node: runsOn ?? defined.node, running: runsOn !== null };
}

/** With `anywhere` the master chooses the host for the first start, so that many VMs are spread over the hosts. */
async function define(
  bus: Bus,
  node: NodeId,
  name: string,
  { xml, copy }: Given,
  { prio, stopped, force, anywhere = false, by, via, onName, onRepeat, undefine, isOnlyFile }: Sending,
): Promise<DefinedVm> {
  onName?.(nameOf(xml));
  const wanted = stopped === true ? ("stopped" as const) : null;
  const body = { xml, copy, force, prio: prio ?? null, wanted, anywhere, by };
  const findLostParts = await watchReplacement(bus, via, xml, isOnlyFile === true);
  const targetNode = via === node ? { undefine } : { node };
  const asked = repeatIfUnanswered(async (isRepeated) => {
    if (isRepeated) onRepeat?.();
    const request = { ...body, ...targetNode };
    const answer = await bus.request("failover-actuator", "machine-define", via, request, DEFINE_LIMIT_MS);
    // The answer to a repeated request does not list what the first one has changed.
    return isRepeated ? { ...answer, changes: undefined } : answer;
  });
  // `recorded` says which host stores the VM's record and whether it has confirmed. It is set if a quorum stored the command.
  const {
    vm,
    obstacles,
    replicable,
    elsewhere = [],
    warnings = [],
    recorded,
    changes,
  } = await withDefinitionSource(name, asked);
  const [lacking, replaces] = await Promise.all([unmetNeeds(bus, via, xml), findLostParts()]);
  return {
    vm,
    node: recorded?.node ?? node,
    changed: changes?.length !== 0,
    ...(changes === undefined ? {} : { changes }),
    obstacles,
    ...(replicable !== undefined && { replicable }),
    elsewhere,
    ...(warnings.length === 0 ? {} : { warnings }),
    ...(replaces.length === 0 ? {} : { replaces }),
    ...pendingJson(recorded),
    ...(lacking.length === 0 ? {} : { lacking }),
  };
}

function warningsOf(defined: DefinedVm): string {
  const { node, pending, changes = [] } = defined;
  const changed =
    changes.length === 0 || changes.includes("new") ? "" : `  changed: ${changesText(changes)}\n`;
  return changed + pendingText({ node, isDone: pending !== true }) + notesText(defined);
}

/** For a VM that is managed already, it returns Quorate's definition, so that the command can be repeated. */
async function definitionOfDomain(
  bus: Bus,
  node: NodeId,
  name: string,
): Promise<{ xml: string; note?: string }> {
  try {
    const xml = definitionToManage((await discoverDomains(bus, node)).domains, node, name);
    refuseTooLarge(`The definition of ${name}`, Buffer.byteLength(xml));
    return { xml };
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code === "DEFINITION_BROKEN") throw error;
    const { xml } = await bus
      .request("failover-actuator", "machine-export", bus.nodeId, { vm: name }, DEFINE_LIMIT_MS)
      .catch(() => Promise.reject(error));
    const note = `  It was managed already, so libvirt's definition was not read. To change it, edit what this prints: quorate vm dumpxml ${quotedForShell(name)}\n`;
    return { xml, note };
  }
}
