// Runs random scripts with random values in dash and bash. The values contain only harmless commands.
#include <cstdint>
#include <cstdlib>
#include <random>
#include <vector>

#include <catch2/catch.hpp>

#include "core/expr/shell/shell_context.hpp"
#include "tests/core/expr/shell/filled_shell.hpp"
#include "tests/core/expr/shell/shell_sandbox.hpp"

namespace hive::test {
namespace {

/// A command that prints `[`, the value, and `]`.
struct printer {
  enum effect : std::uint8_t { prints, is_silent, is_refused };

  std::string script;  // `@` stands for the value
  effect with_value = prints;
  bool shows_quotes = false;  // the result of quote() is printed with its quotation marks
};

const std::vector<printer> printers{
    {"printf '[%s]' @"},
    {"printf %s [@]"},
    {"x=@; printf '[%s]' \"$x\""},
    {"printf %s '[@]'"},
    {"printf %s \"[@]\"", printer::prints, true},
    {": \"a\nb\" \"c\n@\"; printf %s \"[@]\"", printer::prints, true},
    {"printf [] # it's @", printer::is_silent},
    {"show <<EOF\n[\n@\n]\nEOF", printer::prints, true},
    {"show <<'EOF'\n[\n@\n]\nEOF", printer::prints, true},
    {": <<\\A; show <<EOF\n@\nA\n[\n@\n]\nEOF", printer::prints, true},
    {"case \"@\" in a) ;; *) ;; esac; case a in \"@\") ;; esac; printf []", printer::is_silent},
    {"printf '[%s]' ${unset:-@}", printer::is_refused},
    {"printf %s \"[${unset:-@}]\"", printer::is_refused},
    {"printf %s \"[${unset:-\"@\"}]\"", printer::is_refused},
    {"sh -c 'printf \"[%s]\" @'", printer::is_refused},
    {"sh -c \"printf '[%s]' @\"", printer::is_refused},
    {"sh -ec \"printf '[%s]' \"@", printer::is_refused},
    {"sh <<EOF\nprintf '[%s]' @\nEOF", printer::is_refused},
    {"sh <<'EOF'\nprintf %s \"[@]\"\nEOF", printer::is_refused},
};

/// `show` prints a here-document of the form above, without the line ends that frame the value.
constexpr std::string_view prelude = R"(set -f
show() {
  read -r all
  separator=
  last=
  while IFS= read -r line; do
    all=$all$last
    last=$separator$line
    separator='
'
  done
  printf '%s]' "$all"
}
)";

class script_maker {
 public:
  explicit script_maker(std::uint64_t seed) : random_(seed) {}

  std::size_t below(std::size_t count) { return random_() % count; }

  std::string value() {
    static const std::vector<std::string> pieces{"$(echo >ran)",
                                                 "`echo >ran`",
                                                 ";echo >ran;",
                                                 "\necho >ran\n",
                                                 "|echo >ran",
                                                 "&echo >ran",
                                                 ">ran",
                                                 "<(echo >ran)",
                                                 "\nEOF\n",
                                                 "\nA\n",
                                                 "EOF)",
                                                 "\nEO\\\nF\n",
                                                 "'",
                                                 "\"",
                                                 "\\",
                                                 "\\\n",
                                                 "`",
                                                 "$",
                                                 "$'",
                                                 "${",
                                                 "$[",
                                                 "$((",
                                                 "(",
                                                 ")",
                                                 "}",
                                                 "{",
                                                 "{a,b}",
                                                 "#",
                                                 " ",
                                                 "\t",
                                                 "\n",
                                                 "a",
                                                 "esac",
                                                 "*",
                                                 "!",
                                                 "\xC3\xA9"};
    std::string text;
    for (std::size_t i = below(5) + 1; i > 0; --i) text += pieces[below(pieces.size())];
    return text;
  }

  /// The same output from inside another construct.
  std::string wrapped(const std::string& script) {
    const std::string body = script + "\n";
    switch (below(8)) {
      case 0:
        return "printf %s \"$(" + body + ")\"";
      case 1:
        return "y=$(case a in b) ;; a) " + body + ";; esac); printf %s \"$y\"";
      case 2:
        return "y=`" + expr::with_backslashes(body, "\\`") + "`; printf %s \"$y\"";
      case 3:
        return "printf %s \"`" + expr::with_backslashes(body, "\\`$\"") + "`\"";
      case 4:
        return "# don't \"\n: ')' \"'\" \\\" $((1 << 2)) ${#y} a#b\n" + script;
      case 5:
        return "if true; then ( " + body + ") fi";
      case 6:
        return "for i in 1; do { " + body + "} 2>&1; done";
      default:
        return script;
    }
  }

 private:
  std::mt19937_64 random_;
};

std::uint64_t number_from(const char* variable, std::uint64_t fallback) {
  const char* const text = std::getenv(variable);  // NOLINT(concurrency-mt-unsafe): the test has one thread
  return text != nullptr ? std::stoull(text) : fallback;
}

std::string with_marks(std::string script, const char* mark) {
  for (std::size_t at = script.find('@'); at != std::string::npos; at = script.find('@', at + 1))
    script.insert(at + 1, mark);
  return script;
}

}  // namespace

TEST_CASE("no value runs a command in dash or bash, and each arrives unchanged or is refused") {
  const std::string shell = GENERATE("dash", "bash");
  const shell_sandbox sandbox{shell};
  const std::uint64_t first_seed = number_from("HIVE_PROPERTY_SEED", 1);
  const std::uint64_t count = number_from("HIVE_PROPERTY_SEQUENCES", 600);
  for (std::uint64_t seed = first_seed; seed < first_seed + count; ++seed) {
    script_maker maker{seed};
    const printer& print = printers[seed % printers.size()];
    const bool is_quoted = maker.below(2) == 0;
    const std::string value = maker.value();
    const std::string source =
        ": <<'X'\n'\"`$(\nX\n" + maker.wrapped(maker.wrapped(with_marks(print.script, is_quoted ? "Q" : "V")));
    CAPTURE(shell, seed, source, value);
    // A plan can name a shell that is not bash, such as `busybox sh`, for which dash stands.
    const std::string code = with_templates(std::string{prelude} + source + "\nprintf .end");
    const auto filled = fill_with(expr::write_json(expr::map{{"argv", expr::list{shell, "-c", code}}}), value);
    if (print.with_value == printer::is_refused) {
      REQUIRE_FALSE(filled);
      continue;
    }
    if (!filled) FAIL(filled.failure().message);
    const std::string script = script_of(*filled).substr(prelude.size());
    const std::string output = sandbox.run(std::string{prelude} + script);
    CAPTURE(script, output);
    REQUIRE(sandbox.is_untouched());
    const std::string shown =
        is_quoted && print.shows_quotes ? expr::as_shell_text(value, expr::shell_context::word) : value;
    REQUIRE(output == "[" + (print.with_value == printer::is_silent ? "" : shown) + "].end");
  }
}

}  // namespace hive::test
