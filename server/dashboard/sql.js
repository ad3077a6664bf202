// SQL text: statements with bound values, and what a person has typed, split and looked at before it runs.
import {literal} from './values.js';

// sql`UPDATE t SET a = ${value}`: an object {type, text} is bound, a text is put in as it is, another statement is joined.
// `preview` is the same with its values written out, for people.
export function sql(strings, ...parts) {
  const made = {sql: strings[0], preview: strings[0], values: []};
  parts.forEach((part, i) => {
    if (typeof part === 'string') part = {sql: part, preview: part, values: []};
    if (part.type) part = {sql: '?', preview: literal(part), values: [part]};
    made.sql += part.sql + strings[i + 1];
    made.preview += part.preview + strings[i + 1];
    made.values.push(...part.values);
  });
  return made;
}

export const join = (statements, between) => statements.reduce((all, each, i) => (i === 0 ? each : sql`${all}${between}${each}`), sql``);

const TOKEN = /--[^\n]*|\/\*[^]*?(?:\*\/|$)|'[^']*(?:'|$)|"[^"]*(?:"|$)|`[^`]*(?:`|$)|\[[^\]]*(?:\]|$)|[\p{L}\p{N}_$]+|\s+|[^]/gu;
const means_nothing = (token) => /^(\s|--|\/\*)/.test(token);

// The statements of a text, without the semicolons between them. Those inside a trigger belong to it.
export function split(script) {
  const found = [];
  let text = '';
  let tokens = [];
  const finish = () => {
    if (tokens.length > 0) found.push(text.trim());
    text = '';
    tokens = [];
  };
  for (const token of script.match(TOKEN) || []) {
    if (token === ';') {
      const trigger = /^CREATE (TEMP |TEMPORARY )?TRIGGER /.test(tokens.slice(0, 4).join(' ') + ' ');
      if (!trigger || tokens.slice(-2).join(' ') === '; END') {
        finish();
        continue;
      }
    }
    text += token;
    if (!means_nothing(token)) tokens.push(token.toUpperCase());
  }
  finish();
  return found;
}

const VERBS = ['SELECT', 'VALUES', 'INSERT', 'REPLACE', 'UPDATE', 'DELETE', 'DROP', 'CREATE', 'ALTER', 'PRAGMA', 'EXPLAIN'];

// What stands outside of parentheses, and the first of it that says what the statement does.
function outline(statement) {
  let depth = 0;
  const words = [];
  for (const token of statement.match(TOKEN) || []) {
    if (token === '(') ++depth;
    else if (token === ')') --depth;
    else if (depth === 0 && !means_nothing(token)) words.push(token.toUpperCase());
  }
  return {words, verb: words.find((word) => VERBS.includes(word))};
}

export const is_query = (statement) => ['SELECT', 'VALUES'].includes(outline(statement).verb);

// Why this statement should be confirmed; "" when it need not be.
export function danger(statement) {
  const {words, verb} = outline(statement);
  if (verb === 'DROP') return 'removes it with everything in it, on every node.';
  if ((verb === 'DELETE' || verb === 'UPDATE') && !words.includes('WHERE'))
    return `has no WHERE: it ${verb === 'DELETE' ? 'deletes' : 'changes'} every row.`;
  return '';
}
