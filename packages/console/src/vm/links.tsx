import { useSignal } from "@preact/signals";
import { Fragment } from "preact";
import { vmLink } from "../route.ts";

const SHOWN = 8;

/** Links the first few of these VMs, and the others on request. */
export function VmLinks({ names }: { names: readonly string[] }) {
  const isAll = useSignal(false);
  const toggle = () => {
    isAll.value = !isAll.value;
  };
  return (
    <>
      {names.slice(0, isAll.value ? undefined : SHOWN).map((vm, index) => (
        <Fragment key={vm}>
          {index > 0 && ", "}
          <a href={vmLink(vm)}>{vm}</a>
        </Fragment>
      ))}
      {names.length > SHOWN && (
        <>
          {" "}
          <button type="button" class="more" onClick={toggle}>
            {isAll.value ? "fewer" : `${names.length - SHOWN} more`}
          </button>
        </>
      )}
    </>
  );
}
