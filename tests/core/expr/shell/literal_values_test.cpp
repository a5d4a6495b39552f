#include <cstdint>
#include <cstdlib>
#include <random>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "base/text.hpp"
#include "core/expr/shell/shell_context.hpp"
#include "core/expr/strict_shell.hpp"
#include "tests/core/expr/shell/filled_shell.hpp"
#include "tests/core/expr/shell/shell_sandbox.hpp"

namespace hive::test {
namespace {

/// `p` prints each of its words in brackets, and `c` does so with its input, without the last newline.
constexpr const char* literal_prelude =
    "set -eo pipefail; p() { for w; do printf '[%s]' \"$w\"; done; }\n"
    "c() { IFS= read -rd '' t || :; p \"${t%?}\"; }; A=1; Aa=wrong\n";

/// A script, and what it prints. In that, `@` stands for the value.
struct literal_place {
  std::string script;
  std::string printed;
};

const std::vector<literal_place>& literal_places() {
  static const std::vector<literal_place> places{
      {"p @V @Q", "[@][@]"},
      {"p a@V@Vb @V#c", "[a@@b][@#c]"},
      {R"(p "@V" "a@V@Vb")", "[@][a@@b]"},
      {"p '@V' 'a@Qb'", "[@][a@b]"},
      {R"(p $'\x9@Va\t')", "[\t@a\t]"},
      {R"(p $A@V "$A@Va" "\\@V" \\@V)", R"([1@][1@a][\@][\@])"},
      {"p \"$A\\\n@V\"", "[1@]"},
      {"p {a,@V} ~@V", "[a][@][~@]"},
      {"p @V</dev/null", "[@]"},
      {R"(x=@V; export z=@V; p "$x" "$z")", "[@][@]"},
      {R"(f() { local l=@V; p "$l" "$e"; }; e=@V f)", "[@][@]"},
      {R"(l=(@V "@V"); p "${l[@]}")", "[@][@]"},
      {R"(for i in @V; do p "$i"; done)", "[@]"},
      {"case @V in other) ;; @V) p same;; esac; case other in @V) p wrong;; esac", "[same]"},
      {"[[ @V == @V && other != @V && ! other =~ ^@V$ ]] && p same", "[same]"},
      {"c <<< @V", "[@]"},
      {"c <<END\n@V\nEND", "[@]"},
      {"c <<END\n$A@V\"@V'\nE@VND.\nEND", "[1@\"@'\nE@ND.]"},
      {"c <<'END'\n@V\nEND", "[@]"},
      {"c < <(printf '%s\\n' @V)", "[@]"},
      {"p a # @V", "[a]"},
      {R"(sh -c 'printf "[%s]" "$1"' sh @V)", "[@]"}};
  return places;
}

std::string random_literal(std::mt19937_64& random) {
  static const std::vector<std::string> pieces{
      "'",    "\"", "\\", "`",     "$", "$A", "${A}", "$(>made)", "`>made`",  ";>made",  "a[$(>made)]", "(",
      ")",    "{",  "}",  "{a,b}", "[", "]",  "/*",   "*",        "?",        "~",       "#",           "&",
      "|",    "<",  "=",  "!",     ",", " ",  "\t",   "\n",       "\r",       "\\\n",    "END",         "\nEND\n",
      "esac", "a",  "1",  "007",   "-", "-n", "\x01", "\x7F",     "\xC3\xA9", "${{ v }}"};
  std::string text;
  for (std::uint64_t count = random() % 6; count > 0; --count) text += pieces[random() % pieces.size()];
  return text;
}

/// The same output from inside another construct.
std::string randomly_nested(const std::string& script, std::mt19937_64& random) {
  const std::string body = script + "\n";
  const std::vector<std::string> forms{script,
                                       "printf %s \"$(" + body + ")\"",
                                       "y=$(case a in b) ;; a) " + body + ";; esac); printf %s \"$y\"",
                                       "y=`" + expr::with_backslashes(body, "\\`") + "`; printf %s \"$y\"",
                                       "# don't \"\n: ')' $'\\'' $((1 << 2)) ${#y} a#b\n" + script,
                                       "printf %s \"`" + expr::with_backslashes(body, "\\`$\"") + "`\"",
                                       "if true; then ( " + body + ") fi",
                                       "for n in 1; do { " + body + "} 2>&1; done"};
  return forms[random() % forms.size()];
}

std::uint64_t literal_setting(const char* variable, std::uint64_t fallback) {
  const char* const text = std::getenv(variable);  // NOLINT(concurrency-mt-unsafe): the test has one thread
  return text != nullptr ? std::stoull(text) : fallback;
}

std::string strict_payload(const std::string& script) {
  return *expr::with_strict_shell(run_payload(literal_prelude + script));
}

bool passes_submit(const std::string& script, const expr::value& sample = "") {
  return check_at_submit(strict_payload(script), sample).has_value();
}

}  // namespace

TEST_CASE("bash gets every value literally, except the two bytes that it uses itself") {
  const shell_sandbox bash{"bash"};
  const std::uint64_t first_seed = literal_setting("HIVE_PROPERTY_SEED", 1);
  const std::uint64_t count = literal_setting("HIVE_PROPERTY_SEQUENCES", 600);
  for (std::uint64_t seed = first_seed; seed < first_seed + count; ++seed) {
    std::mt19937_64 random{seed};
    const literal_place& place = literal_places()[seed % literal_places().size()];
    const std::string value = random_literal(random);
    const std::string source = randomly_nested(randomly_nested(place.script, random), random);
    CAPTURE(seed, source, value);
    REQUIRE(passes_submit(source));
    const auto filled = fill_with(strict_payload(source), value);
    if (value.find_first_of("\x01\x7F") != std::string::npos) {
      CHECK_FALSE(filled);
      continue;
    }
    if (!filled) FAIL(filled.failure().message);
    CHECK(bash.run(script_of(*filled)) == join(split(place.printed, '@'), value));
    REQUIRE(bash.is_untouched());
  }
}

TEST_CASE("a plan takes only an integer where text cannot be kept literal") {
  const std::string script = GENERATE(
      "p $((0 + @V))", "p $((A-@V - 7))", "((@V < 0)) && p -3", "[[ @V -lt 0 ]] && p -3", "l=(-3 a b); p ${l[@V]}",
      "p ${none:-@V}", "p \"${none:-@V}\"", "x=a-3b; p ${x:@V:2}", "p {@V..-3}", "declare -i n=@V; p $n", "eval p @V",
      "builtin eval p @V", "sh -c 'printf [%s] @V'", "echo printf [%s] @V | sh", "echo printf [%s] @V |& sh",
      "sh <<END\nprintf [%s] @V\nEND", "c <<-END\n\t@V\n\tEND", "c <<END\n$(echo @V)\nEND", "trap 'p @V' EXIT",
      "TIMEFORMAT=; time [[ @V -lt 0 ]] && p -3");
  CAPTURE(script);
  CHECK_FALSE(passes_submit(script));
  CHECK(passes_submit(script, 0));
  for (const char* text : {"", "A", "010"}) CHECK_FALSE(fill_with(strict_payload(script), text));
  const auto filled = fill_with(strict_payload(script), "-3");
  REQUIRE(filled);
  CHECK(shell_sandbox{"bash"}.run(script_of(*filled)) == "[-3]");
}

TEST_CASE("a plan refuses a value that would be more than text") {
  const std::string script = GENERATE("p \\@V", "c <<@V\na", "read @V", "p a >&@V", "declare -a l=@V", "l=([@V]=1)",
                                      "ssh host ls @Q", "p ${{ '-x ' + quote(v) }}", "p ${{ raw(v) + v }}");
  CAPTURE(script);
  CHECK_FALSE(passes_submit(script));
}

TEST_CASE("submit follows a value to a shell through compound commands and line breaks") {
  const std::string script =
      GENERATE("(sh) <<END\np @V\nEND", "(cd / && sh) <<<@V", "{ sh; } <<END\np @V\nEND", "{ (sh) } <<<@V",
               "{\ncd /\nsh\n} <<END\np @V\nEND", "echo @V | (cd /; sh)\np a", "echo @V | { { sh; }; }",
               "echo @V | if true; then sh; fi", "echo @V | case a in a) sh;; esac", "(echo @V; echo exit) | sh",
               "{ echo @V\necho exit; } | ssh host", "for n in 1; do echo @V; done | sh", "echo @V |\n  sh",
               "c <<END |\np @V\nEND\nsh", "{ c <<END\np @V\nEND\n} | sh");
  CAPTURE(script);
  CHECK_FALSE(passes_submit(script));
  CHECK(passes_submit(script, 0));
}

TEST_CASE("a value beside a compound command that runs a shell is still text") {
  const std::string script =
      GENERATE("(p @V; echo exit | sh)", "(sh) <<END\nexit\nEND\np @V", "(sh </dev/null)\nc <<<@V", "(sh) >@V",
               "echo @V | while read h; do ssh \"$h\" ls; done", "{ p @V; }\necho exit | sh", "p @V\n\nsh",
               "f() { p @V; }; echo exit | sh", "case @V in (a) p a;; esac; echo exit | sh", "echo @V | (c)");
  CAPTURE(script);
  CHECK(passes_submit(script));
}

TEST_CASE("a value in an array inside a command substitution arrives unchanged") {
  const std::string value = GENERATE("it's", "a\\;b", "\\'");
  const auto filled = fill_with(strict_payload(R"(y=$(l=(@V '@V' @Q); p "${l[@]}"); printf %s "$y")"), value);
  REQUIRE(filled);
  CHECK(shell_sandbox{"bash"}.run(script_of(*filled)) == join(split("[@][@][@]", '@'), value));
}

TEST_CASE("raw() is code, and the values after it stay literal") {
  const auto filled = fill_with(strict_payload("p ${{ raw(v) }} @V\""), "$A \"b");
  REQUIRE(filled);
  CHECK(shell_sandbox{"bash"}.run(script_of(*filled)) == "[1][b $A \"b]");
  CHECK(fill_with(run_payload("${{ raw(v) }}"), "a b"));
  for (const std::string& payload : {run_payload("@V"), std::string{R"({"argv": "${{ ['sh', '-c', 'p ' + v] }}"})"},
                                     with_templates(R"({"argv": ["ssh", "host", "ls @V"]})")})
    CHECK_FALSE(fill_with(payload, "a b"));
}

}  // namespace hive::test
