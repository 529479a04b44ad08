/** A guest that fills its screen with blue, and then with the VGA colour of each digit that is typed. */
import type { Page } from "playwright-core";
import { domainXml, guestOf } from "../../src/guest/guests.ts";

const KERNEL = "/tmp/painter";
const PROGRAM = [
  "fb fc", // sti; cld
  "b81300 cd10", // the BIOS sets 320 x 200 pixels
  "6800a0 07", // es = the video memory
  "b001", // al = blue
  "31ff b900fa f3aa", // paint: store al in all pixels
  "30e4 cd16", // al = the next key, for which the BIOS waits without using the CPU
  "240f", // al = its digit
  "ebf1", // jump to paint
];

/** The shell command that installs the guest. QEMU runs a kernel without a header from its second sector, in real mode. */
export function installPainter(): string {
  const image = Buffer.alloc(4096);
  image.write(PROGRAM.join("").replaceAll(" ", ""), 512, "hex");
  return `echo ${image.toString("base64")} | base64 -d > ${KERNEL}`;
}

export function painterXml(number: number, graphics: string): string {
  return domainXml(guestOf(number))
    .replace(/<kernel>[^]*<\/cmdline>/, `<kernel>${KERNEL}</kernel>`)
    .replace(/<video>.*<\/video>/, `${graphics}<video><model type='vga'/></video>`);
}

/** Names the primary colours in a pixel of the screen that the page shows. */
export async function colourOn(page: Page): Promise<string> {
  const pixel = await page.evaluate<number[]>(
    `[...(document.querySelector(".screen canvas")?.getContext("2d").getImageData(100, 100, 1, 1).data ?? [])]`,
  );
  return ["red", "green", "blue"].filter((_name, index) => (pixel[index] ?? 0) > 128).join(" ");
}
