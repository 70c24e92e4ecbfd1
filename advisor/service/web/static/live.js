// Updates pages in place, shows times in the browser's time zone, and adds copy buttons.
// Pages also work without it.
"use strict";

(() => {
  const PAUSED = "kuberay-advisor.paused";
  const PATIENCE_MS = 10_000;
  const LONGEST_SECONDS = 300;
  const FIELDS = "input, select, textarea";
  const VERBATIM = "pre, code, textarea, desc";
  // A time in UTC, or the start of a range that ends with one.
  const UTC_TIME = /\b(?:(\d{4}-\d\d-\d\d) )?(\d\d:\d\d(?::\d\d)?)(?:( UTC)|(?= to [\d :-]+ UTC))/g;
  const changed = new WeakSet();

  const makeElement = (name, properties = {}, ...children) => {
    const element = document.createElement(name);
    Object.assign(element, properties);
    element.append(...children);
    return element;
  };

  const two = (value) => String(value).padStart(2, "0");

  const clock = (at) => `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;

  const zoneOf = (at) =>
    new Intl.DateTimeFormat("en-GB", { timeZoneName: "short" }).formatToParts(at).find((part) => part.type === "timeZoneName")
      .value;

  // Times

  const dayOf = (at) => `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;

  // Sentences are stored as text, with their times in UTC. A time without a date takes the offset of the page's first time.
  const localSentences = (root) => {
    const pageDay = (document.querySelector("time[datetime]")?.dateTime ?? new Date().toISOString()).slice(0, 10);
    const convert = (whole, day, time, zone) => {
      const at = new Date(`${day ?? pageDay}T${time}Z`);
      const parts = () => [day && dayOf(at), clock(at).slice(0, time.length), zone && zoneOf(at)];
      return Number.isNaN(at.valueOf()) ? whole : parts().filter(Boolean).join(" ");
    };
    const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
    for (let text = walker.nextNode(); text !== null; text = walker.nextNode()) {
      if (text.data.includes(" UTC") && !text.parentElement.closest(VERBATIM)) {
        text.data = text.data.replace(UTC_TIME, convert);
      }
    }
  };

  const localTimes = (root) => {
    for (const time of root.querySelectorAll("time[datetime]")) {
      const at = new Date(time.dateTime);
      if (!Number.isNaN(at.valueOf()) && !time.title) {
        time.title = time.textContent;
        // A time without a year is the short form of tables, which stays short.
        const short = `${two(at.getDate())} ${at.toLocaleDateString("en-US", { month: "short" })} ${clock(at).slice(0, 5)}`;
        time.textContent = /^\d{4}/.test(time.title) ? `${dayOf(at)} ${clock(at)} ${zoneOf(at)}` : short;
      }
    }
    const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
    for (const zoneNote of zone === "UTC" ? [] : root.querySelectorAll(".zone")) {
      zoneNote.textContent = `Times are in your zone, ${zone}.`;
    }
  };

  // Copying

  const copied = async (text, source) => {
    if (navigator.clipboard) {
      await navigator.clipboard.writeText(text);
      return;
    }
    // Over plain HTTP from another machine browsers offer no clipboard API, so select the text instead.
    getSelection().selectAllChildren(source);
    if (!document.execCommand("copy")) {
      throw new Error("the browser does not copy");
    }
  };

  const copyButtons = (root) => {
    for (const source of root.querySelectorAll("pre")) {
      if (source.parentElement.matches(".copyable")) {
        continue;
      }
      const button = makeElement("button", { type: "button", className: "copy", textContent: "Copy" });
      button.setAttribute("aria-live", "polite");
      button.addEventListener("click", async () => {
        try {
          await copied(source.textContent, source);
          button.textContent = "Copied";
        } catch {
          button.textContent = "Not copied: select the text";
        }
        setTimeout(() => (button.textContent = "Copy"), 3000);
      });
      const holder = makeElement("div", { className: "copyable" });
      source.before(holder);
      holder.append(source, button);
    }
  };

  const enhance = (root) => {
    localTimes(root);
    localSentences(root);
    copyButtons(root);
    window.advisorCharts?.enliven(root);
  };

  // Parts of a page: each section, and the parts around them. Only changed parts are replaced.

  const parts = (page) =>
    [...page.body.children]
      .filter((part) => !part.matches(".live-bar"))
      .flatMap((part) => (part.matches("main") ? [...part.children] : [part]));

  const shape = (pageParts) => pageParts.map((part) => `${part.tagName}#${part.id}`).join(" ");

  const texts = (pageParts) => pageParts.map((part) => part.outerHTML);

  // Without digits, since a count in the title changes with the content.
  const nameOf = (details) => details.querySelector("summary")?.textContent.replace(/\d/g, "");

  const isBusy = (part) => {
    const { activeElement } = document;
    const selection = getSelection();
    const isRead = !selection.isCollapsed && part.contains(selection.anchorNode);
    return isRead || (part.contains(activeElement) && activeElement.matches(FIELDS));
  };

  // Position of the focus, to restore it after an update.
  const focusIn = (part) => {
    const { activeElement } = document;
    if (!part.contains(activeElement) || activeElement === document.body) {
      return () => {};
    }
    const like = `${activeElement.tagName}${activeElement.className ? `.${CSS.escape(activeElement.classList[0])}` : ""}`;
    const index = [...part.querySelectorAll(like)].indexOf(activeElement);
    return (fresh) => fresh.querySelectorAll(like)[index]?.focus({ preventScroll: true });
  };

  const keep = (old, fresh) => {
    const opened = new Map([...old.querySelectorAll("details")].map((details) => [nameOf(details), details.open]));
    for (const details of fresh.querySelectorAll("details")) {
      details.open = opened.get(nameOf(details)) ?? details.open;
    }
    const fields = [...old.querySelectorAll(FIELDS)];
    fresh.querySelectorAll(FIELDS).forEach((field, index) => {
      const before = fields[index];
      if (before?.name === field.name && changed.has(before)) {
        changed.add(field);
        field.value = before.value;
        field.checked = before.checked;
      }
    });
  };

  const exchange = (old, fresh) => {
    const refocus = focusIn(old);
    const scrollOffsets = [...old.querySelectorAll(".wide")].map((table) => table.scrollLeft);
    window.advisorCharts?.dispose(old);
    old.replaceWith(fresh);
    enhance(fresh);
    keep(old, fresh);
    fresh.querySelectorAll(".wide").forEach((table, index) => (table.scrollLeft = scrollOffsets[index] ?? 0));
    refocus(fresh);
  };

  let known = [];

  const addresses = (page) =>
    [...page.querySelectorAll("link[rel=stylesheet], script[src]")]
      .map((asset) => asset.getAttribute("href") ?? asset.getAttribute("src"))
      .join(" ");

  // Replaces the whole page, when parts were added or removed.
  const exchangeAll = (page) => {
    const main = page.querySelector("main");
    const around = (root) => [...root.body.children].filter((part) => !part.matches(".live-bar, main"));
    const isBefore = (part) => part.compareDocumentPosition(main) & Node.DOCUMENT_POSITION_FOLLOWING;
    const before = around(page).filter(isBefore);
    const after = around(page).filter((part) => !isBefore(part));
    around(document).forEach((part) => part.remove());
    exchange(document.querySelector("main"), document.adoptNode(main));
    document.body.prepend(...before);
    document.body.append(...after);
    [...before, ...after].forEach(enhance);
    placeBar();
  };

  const show = (page) => {
    if (addresses(page) !== addresses(document)) {
      // The service was updated, and so were its scripts and style sheets.
      location.reload();
      return;
    }
    const [now, next] = [parts(document), parts(page)];
    const { scrollX, scrollY } = window;
    const fresh = texts(next);
    document.title = page.title;
    if (shape(now) === shape(next)) {
      now.forEach((part, index) => {
        if (known[index] !== fresh[index] && !isBusy(part)) {
          exchange(part, document.adoptNode(next[index]));
          known[index] = fresh[index];
        }
      });
    } else if (!now.some(isBusy)) {
      exchangeAll(page);
      known = fresh;
    }
    window.scrollTo(scrollX, scrollY);
  };

  // Updates

  const WANTED = "meta[name=advisor-refresh]";
  const wanted = document.querySelector(WANTED);
  const state = makeElement("span", { className: "live-state" });
  const toggle = makeElement("button", { type: "button" });
  const notice = makeElement("p", { className: "notice", hidden: true });
  const bar = makeElement("aside", { className: "live-bar" }, state, toggle, notice);

  let isLive = true;
  let failures = 0;
  let timer = 0;
  let pendingRequest = null;
  let refreshed = new Date();

  const placeBar = () => document.querySelector(".bar").after(bar);

  const remembered = (value) => {
    try {
      if (value === undefined) {
        return localStorage.getItem(PAUSED) === "1";
      }
      localStorage.setItem(PAUSED, value ? "1" : "0");
    } catch {
      // The browser may not allow storage.
    }
    return value ?? false;
  };

  // Keep updating pages that show progress: the service stops a what-if run whose page is closed.
  const goesOn = () => wanted.dataset.goesOn !== undefined;

  const shouldRefresh = () => goesOn() || (isLive && !document.hidden);

  const getState = () => {
    if (!isLive) {
      return "Paused";
    }
    if (failures) {
      return "Waiting";
    }
    return wanted.dataset.outdated === undefined ? "Live" : "Outdated";
  };

  const showState = () => {
    const kind = getState();
    bar.dataset.state = kind.toLowerCase();
    state.textContent = kind === "Outdated" ? "No new data" : `${kind}, as of ${clock(refreshed)}`;
    toggle.textContent = isLive ? "Pause" : "Resume";
  };

  const periodSeconds = () =>
    Math.min(Math.max(Number(wanted.content) || 30, 2) * 2 ** Math.min(failures, 6), LONGEST_SECONDS);

  // Takes over a new page's update interval, and what it says about its data.
  const follow = (given) => {
    wanted.content = given?.content ?? "";
    for (const name of ["data-goes-on", "data-outdated"]) {
      wanted.toggleAttribute(name, given?.hasAttribute(name) ?? false);
    }
  };

  const plan = () => {
    clearTimeout(timer);
    if (shouldRefresh()) {
      timer = setTimeout(refresh, periodSeconds() * 1000);
    }
  };

  const warn = (text) => {
    notice.hidden = text === "";
    if (notice.textContent !== text) {
      notice.textContent = text;
    }
  };

  const refresh = async () => {
    clearTimeout(timer);
    pendingRequest?.abort();
    const request = (pendingRequest = new AbortController());
    const patience = setTimeout(() => request.abort(new Error("too late")), PATIENCE_MS);
    try {
      const answer = await fetch(location.href, { cache: "no-cache", signal: request.signal, headers: { Accept: "text/html" } });
      const text = await answer.text();
      if (pendingRequest !== request || !shouldRefresh()) {
        return;
      }
      if (answer.ok) {
        const page = new DOMParser().parseFromString(text, "text/html");
        show(page);
        follow(page.querySelector(WANTED));
        failures = 0;
        refreshed = new Date();
        warn("");
      } else {
        failures += 1;
        const why = answer.status === 404 ? "This page does not exist any more" : `The service answers with an error (${answer.status})`;
        warn(`${why}; what is shown is as of ${clock(refreshed)}.`);
      }
    } catch {
      if (pendingRequest !== request || !shouldRefresh()) {
        return;
      }
      failures += 1;
      warn(`The service does not answer; what is shown is as of ${clock(refreshed)} and may be old.`);
    } finally {
      clearTimeout(patience);
      if (pendingRequest === request) {
        pendingRequest = null;
        showState();
        plan();
      }
    }
  };

  const resume = () => {
    const age = (Date.now() - refreshed.valueOf()) / 1000;
    if (shouldRefresh() && age >= periodSeconds()) {
      refresh();
    } else {
      plan();
    }
  };

  const watch = () => {
    bar.setAttribute("aria-label", "How new this page is");
    notice.setAttribute("role", "status");
    isLive = !remembered();
    placeBar();
    showState();
    toggle.addEventListener("click", () => {
      isLive = !isLive;
      remembered(!isLive);
      showState();
      if (isLive) {
        refresh();
      } else {
        if (!goesOn()) {
          pendingRequest?.abort();
        }
        warn("");
        plan();
      }
    });
    document.addEventListener("visibilitychange", resume);
    document.addEventListener("input", (event) => changed.add(event.target));
    addEventListener("pagehide", () => clearTimeout(timer));
    addEventListener("pageshow", resume);
    plan();
  };

  // Submits a prefilled form. The result replaces this page in the browser's history, so that "back" does not
  // submit it again.
  const sendPrepared = async () => {
    const form = document.querySelector("form[data-send]");
    if (form === null || document.prerendering) {
      return;
    }
    const answer = await fetch(form.action, { method: "POST", body: new URLSearchParams([...new FormData(form), ["do", "run"]]) });
    if (answer.ok && answer.redirected && !changed.has(form) && ![...form.elements].some((field) => changed.has(field))) {
      location.replace(answer.url);
    }
  };

  // Enter sends a box with one line, as a search field would; Shift+Enter, or Enter within a paste, adds a line.
  document.addEventListener("keydown", (event) => {
    const box = event.target;
    if (event.key === "Enter" && !event.shiftKey && !event.isComposing && box.matches(".box textarea")) {
      if (event.ctrlKey || event.metaKey || !box.value.includes("\n")) {
        event.preventDefault();
        box.form.requestSubmit();
      }
    }
  });

  // A menu closes on Escape, and on a click elsewhere.
  const closeMenus = (clicked) => {
    for (const menu of document.querySelectorAll(".menu[open]")) {
      menu.open = menu.contains(clicked);
    }
  };
  document.addEventListener("click", (event) => closeMenus(event.target));
  document.addEventListener("keydown", (event) => event.key === "Escape" && closeMenus(null));

  known = texts(parts(document));
  enhance(document.body);
  sendPrepared().catch(() => {}); // the form is still there
  if (wanted !== null) {
    watch();
  }
})();
