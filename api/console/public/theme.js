// Runs before the first paint, so that the other theme never flashes. It is a separate file because
// the content security policy forbids inline scripts.
(function () {
  try {
    var theme = localStorage.getItem('palisade-theme');
    if (theme === 'light' || theme === 'dark') document.documentElement.dataset.theme = theme;
  } catch {
    // Without storage the system's theme applies.
  }
})();
