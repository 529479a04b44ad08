// The published types describe version 3, which has no mode for XML.
declare module "html-encoding-sniffer" {
  export default function sniffEncoding(bytes: Uint8Array, options: { xml: true }): string;
}
