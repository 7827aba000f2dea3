/**
 * Parses a function document, the keys of a deployment, that arrives as JSON over HTTP. Its numbers may be
 * meant as text, such as the version 1.10 among the variables, and JSON.parse alone would change their
 * spelling.
 */

/** Matches a JSON string or a number. Strings are matched so that the digits inside them are skipped. */
const TEXT_OR_NUMBER = /"(?:[^"\\]+|\\.)*"|-?\d[\d.eE+-]*/g;

/**
 * Parses JSON. Numbers other than plain integers become the text that was written, because 1.10 is not 1.1.
 * @throws SyntaxError if it is not JSON
 */
export function parseWrittenJson(json: string): unknown {
  const value: unknown = JSON.parse(json);
  const quoted = json.replaceAll(TEXT_OR_NUMBER, (token) => {
    const isInteger = Number.isSafeInteger(Number(token)) && String(Number(token)) === token;
    return isInteger || token.startsWith('"') ? token : `"${token}"`;
  });
  return quoted === json ? value : JSON.parse(quoted);
}
