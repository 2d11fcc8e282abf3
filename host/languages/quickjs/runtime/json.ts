/** `JSON.parse`, with errors that point to the caller and do not quote the text. A part of a secret would not be redacted. */

const { parse: parseNatively } = JSON;

export function parse(...parameters: Parameters<typeof parseNatively>): unknown {
  try {
    return parseNatively(...parameters);
  } catch (error) {
    // A reviver's own error has no frame of the parser.
    if (!(error instanceof SyntaxError) || !error.stack?.includes("<input>")) throw error;
    throw new SyntaxError(`JSON.parse: ${error.message.replace(/:? '.*/s, "")}`);
  }
}
