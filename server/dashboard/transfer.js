// Files of any size to and from the node (import-export.md), and how far they are. fetch() does not tell the progress of an upload.
import {HEADERS, refusal, unanswered} from './api.js';
import {bytes, h, say} from './dom.js';

// Keeps its room while it is idle, so that no button moves under the pointer.
export class Progress {
  constructor() {
    this.bar = h('progress', {'aria-label': 'Progress'});
    this.text = h('small');
    this.element = h('div', {class: 'progress idle'}, this.bar, this.text);
  }

  // Without a `total`, the bar only moves.
  show(text, done, total) {
    this.element.classList.remove('idle');
    if (total > 0) this.bar.value = done / total;
    else this.bar.removeAttribute('value');
    say(this.text, total > 0 ? `${text}: ${Math.floor((100 * done) / total)} %` : `${text}…`);
  }

  hide() {
    this.element.classList.add('idle');
  }
}

// Resolves to the response. `prepare(request)` adds listeners. `stops()`: whether `signal` may end the request now.
function send(path, body, {signal, writes = false, stops = () => true}, prepare) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const request = new XMLHttpRequest();
    request.open(body === undefined ? 'GET' : 'POST', '../' + path);
    for (const header of Object.entries(HEADERS)) request.setRequestHeader(...header);
    request.onload = async () => {
      const {status, response} = request;
      if (status === 200) resolve(response);
      else reject(refusal(status, response instanceof Blob ? await response.text() : response, {writes}));
    };
    request.onerror = () => reject(unanswered(writes));
    request.onabort = () => reject(signal.reason);
    signal.addEventListener('abort', () => stops() && request.abort());
    prepare(request);
    request.send(body);
  });
}

// The last of the JSON lines that the node answers with; those before it are its progress. `writes`: once the node has the whole file, it is too
// late to stop, and the outcome is waited for.
export async function upload(path, file, {signal, progress, writes = false}) {
  let sent = false;
  const text = await send(path, file.slice(0, file.size, 'application/octet-stream'), {signal, writes, stops: () => !(writes && sent)}, (request) => {
    progress.show('Uploading');
    request.upload.onprogress = ({loaded, total}) => progress.show(`Uploading ${bytes(total)}`, loaded, total);
    request.upload.onload = () => {
      sent = true;
      progress.show(writes ? 'Importing' : 'Checking');
    };
    request.onprogress = () => {
      const line = request.responseText.split('\n').at(-2);
      if (!line?.startsWith('{') || request.status !== 200) return;
      const {step, done, total} = JSON.parse(line);
      if (step) progress.show(step[0].toUpperCase() + step.slice(1), done, total);
    };
  });
  const result = JSON.parse(text.trimEnd().split('\n').at(-1));
  if (result.step) throw unanswered(writes);
  const error = result.error ?? result.results?.find((each) => each.error)?.error;
  if (error) throw new Error(error);
  return result;
}

// Saves the response as a file. `body`: what to post, if anything.
export async function download(path, body, filename, {signal, progress}) {
  const content = await send(path, body, {signal}, (request) => {
    progress.show('Reading');
    request.responseType = 'blob';
    request.onprogress = ({loaded, total}) => progress.show(`Downloading ${bytes(total || loaded)}`, loaded, total);
  });
  const address = URL.createObjectURL(content);
  h('a', {href: address, download: filename}).click();
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}
