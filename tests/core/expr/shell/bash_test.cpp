// Places with rules of their own, checked against a real bash. The values contain only harmless commands.
#include <string>

#include <catch2/catch.hpp>

#include "tests/core/expr/shell/filled_shell.hpp"
#include "tests/core/expr/shell/shell_sandbox.hpp"

namespace hive::test {
namespace {

std::string pasted_unchanged(std::string script, const std::string& value) {
  if (const std::size_t at = script.find("@V"); at != std::string::npos) script.replace(at, 2, value);
  if (const std::size_t at = script.find("@Q"); at != std::string::npos) script.replace(at, 2, "'" + value + "'");
  return script;
}

}  // namespace

TEST_CASE("a value is refused where bash would run its code from quotes") {
  const std::string subscript = "a[$(echo >ran)]";
  const auto [script, value] = GENERATE_COPY(table<std::string, std::string>({
      {"[[ @Q -gt 3 ]]", subscript},
      {"if [[ -n a && 3 -eq @Q ]]; then :; fi", subscript},
      {"[[ ${n:-@Q} -lt 3 ]]", subscript},
      {"[[ -v @Q ]]", subscript},
      {"sh -c \"[[ @Q -gt 3 ]]\"", "a[\\$(echo >ran)]"},
      {"printf -v @Q x", subscript},
      {"IFS= read -r @Q <<< a", subscript},
      {"a=(1); unset @Q", subscript},
      {"declare -i n=@Q", subscript},
      {"builtin declare @Q=1", subscript},
      {"declare -a a=@Q", "($(echo >ran))"},
      {"a=([@Q]=1)", "$(echo >ran)"},
  }));
  const shell_sandbox bash{"bash"};
  const std::string output = bash.run(pasted_unchanged(script, value));
  CAPTURE(script, value, output);
  CHECK_FALSE(bash.is_untouched());
  CHECK_FALSE(check_at_submit(run_payload(script)));
  CHECK_FALSE(fill_with(run_payload(script), value));
}

TEST_CASE("a value is refused where a variable, another shell or a changed result of quote() could make it code") {
  const std::string script =
      GENERATE("sh -c \"echo @V\"", "sh <<EOF\necho @V\nEOF", "SHELL=sh; \"$SHELL\" -c \"echo @V\"",
               ". /dev/stdin <<EOF\necho @V\nEOF", "echo ${{ '\"' + quote(v) + '\"' }}", "echo ${{ '# ' + quote(v) }}",
               "echo ${{ quote(v).replace(\"'\", '') }}", "echo ${{ [v].map(x, quote(x)) }}");
  CAPTURE(script);
  CHECK_FALSE(check_at_submit(run_payload(script)));
  CHECK_FALSE(fill_with(run_payload(script), "a; echo >ran"));
}

TEST_CASE("a value that would start a command if it were pasted starts none") {
  const auto [script, value] = GENERATE(table<std::string, std::string>({
      {"[ @V = x ]", "-v 'a[$(echo >ran)]' -o a"},
      {"function f { local x=@V; }; f", "1 'a[$(echo >ran)]'=1"},
      {"a=(@V)", "['$(echo >ran)']=1"},
      {"[[ a =~ @V ]]", "a|echo >ran"},
      {"x='>ran'; (case a in\n@V)\n", "esac|eval echo $x"},
  }));
  CAPTURE(script, value);
  const auto filled = fill_with(run_payload(script), value);
  REQUIRE(filled);
  const shell_sandbox bash{"bash"};
  const std::string output = bash.run(script_of(*filled));
  CAPTURE(script_of(*filled), output);
  CHECK(bash.is_untouched());
}

TEST_CASE("an ordinary value works in the places that have rules of their own") {
  const auto [script, value, expected] = GENERATE(table<std::string, std::string, std::string>({
      {"echo @V", "${none:-/tmp}/a", "${none:-/tmp}/a\n"},
      {"case b in @V) echo yes;; *) echo no;; esac", "a|b", "no\n"},
      {"[[ ab =~ @V ]] || echo no", "^(a|b)+$", "no\n"},
      {"a=(@V); echo ${#a[*]}", "x\ncase\nz", "1\n"},
      {"n=1; echo $((\"$n\" + 1)) @Q", "a b", "2 a b\n"},
      {"a[2 - 1]=x; echo ${a[1]} @Q", "a b", "x a b\n"},
      {"[[ @V -gt 3 ]] && echo yes", "5", "yes\n"},
      {"[[ @Q == *a* ]] && echo yes", "[a] $5", "yes\n"},
      {"f() { local x=@Q; printf -v y %s \"$x\"; echo \"$y\"; }; f", "[a] $(b)", "[a] $(b)\n"},
      {"echo $'it\\'s' @Q", "a'; $(b) \"c\"", "it's a'; $(b) \"c\"\n"},
      {"((n = 1 << 2)); echo $n @Q", "a'; $(b)", "4 a'; $(b)\n"},
      {"printf '[%s]' ${{ [v, v] }}", "c; d", "[c; d][c; d]"},
  }));
  CAPTURE(script, value);
  const auto filled = fill_with(run_payload(script), value);
  REQUIRE(filled);
  CHECK(shell_sandbox{"bash"}.run(script_of(*filled)) == expected);
}

TEST_CASE("a variable in a setting of env stays one word") {
  CHECK(script_of(*fill_with(run_payload("env X=@V make"), "1${IFS}a")) == "env X='1${IFS}a' make");
}

}  // namespace hive::test
