/** The sources import files with these extensions as text. The bundler and both loaders of the sources read this list. */
exports.SCRIPT_EXTENSIONS = ['.awk', '.pl', '.py', '.sed', '.sh']
