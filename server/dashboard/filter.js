// What is typed into the filter of a column, as an SQL condition.
import {join, sql} from './sql.js';
import {affinity_of, number_in, parsed} from './typing.js';
import {name, text} from './values.js';

// The values that `input` may stand for, the likeliest first: 5 is a number or a text, x'00ff' a blob or a text, '5' only a text.
function meanings(column, input) {
  if (/^'.*'$/s.test(input)) return [text(input.slice(1, -1).replaceAll("''", "'"))];
  const hex = /^x'((?:[0-9a-f]{2})*)'$/i.exec(input);
  const other = hex ? parsed('blob', hex[1]) : affinity_of(column) !== 'text' && number_in(input);
  return other ? [other, text(input)] : [text(input)];
}

// "> 5", "= fiona", "null", "!null"; a number alone is equal, a text alone is contained.
export function condition(column, input) {
  const it = name(column.name);
  if (/^!?null$/i.test(input)) return sql`${it} IS ${input[0] === '!' ? 'NOT NULL' : 'NULL'}`;
  const [, operator = '', operand] = /^(<=|>=|<>|!=|=|<|>)?\s*(.*)$/s.exec(input);
  const values = meanings(column, operand);
  if (/^[<>]=?$/.test(operator)) return sql`${it} ${operator} ${values[0]}`;
  if (operator || values.length > 1) {
    const list = join(
      values.map((value) => sql`${value}`),
      ', ',
    );
    return sql`${it} ${operator.length === 2 ? 'NOT IN' : 'IN'} (${list})`;
  }
  // LIKE ignores the letter case, but ends at a NUL.
  return sql`(${it} LIKE ${text(`%${input.replace(/[\\%_]/g, '\\$&')}%`)} ESCAPE '\\' OR instr(${it}, ${text(input)}))`;
}
