// The section Groups: the offsets of a preview can be applied only while its form has the values that made it.

function checkPreview() {
  const differs = (field) => field.options
    ? [...field.options].some((option) => option.selected !== option.defaultSelected)
    : field.value !== field.defaultValue;
  const form = document.getElementById("previewed");
  form?.toggleAttribute("data-outdated", [...form.querySelectorAll("input, select")].some(differs));
}

document.addEventListener("input", checkPreview);
// A browser restores the fields when the user comes back to the page.
addEventListener("pageshow", checkPreview);
