/** Makes the Copy buttons work. */

const spoken = /** @type {HTMLElement} */ (document.getElementById("spoken"));

/** Copies through the selection, because the Clipboard API requires https and most of these pages use http. */
document.addEventListener("click", (event) => {
  const button = event.target instanceof Element ? event.target.closest("button.copy") : null;
  const text = button?.previousElementSibling;
  if (button === null || text === null || text === undefined) return;
  getSelection()?.selectAllChildren(text);
  // A terminal session's commands are copied without their output.
  const commands = [...text.querySelectorAll("kbd")].map(({ textContent }) => textContent).join("\n");
  /** @param {ClipboardEvent} copying */
  const replace = (copying) => {
    copying.clipboardData?.setData("text/plain", commands);
    copying.preventDefault();
  };
  if (commands !== "") document.addEventListener("copy", replace);
  const copied = document.execCommand("copy");
  document.removeEventListener("copy", replace);
  spoken.textContent = copied ? "Copied" : "Selected. Copy it with your keyboard.";
  button.classList.add(copied ? "copied" : "selected");
  setTimeout(() => button.classList.remove("copied", "selected"), 2000);
});
