/** One input of an action's form. */
export interface Field {
  name: string;
  label: string;
  /** The type of the input, or the options to choose from. */
  form: "number" | "line" | "text" | readonly { value: string; text: string }[];
  first: string;
  /** What an empty field shows. */
  example?: string;
  /** A rule is sent only if it was changed, and an empty one is reset. */
  isRule?: boolean;
}
