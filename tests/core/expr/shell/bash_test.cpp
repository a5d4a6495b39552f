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

TEST_CASE("a value fails the step where bash would run its code from quotes") {
  const std::string subscript = "a[$(echo >ran)]";
  const auto [script, value] = GENERATE_COPY(table<std::string, std::string>({
      {"[[ @Q -gt 3 ]]", subscript},
      {"if [[ -n a && 3 -eq @Q ]]; then :; fi", subscript},
      {"[[ ${n:-@Q} -lt 3 ]]", subscript},
      {"[[ -v @Q ]]", subscript},
      {"sh -c \"[[ @Q -gt 3 ]]\"", "a[\\$(echo >ran)]"},
      {"[ @V = x ]", "-v '" + subscript + "' -o a"},
      {"printf -v @Q x", subscript},
      {"IFS= read -r @Q <<< a", subscript},
      {"a=(1); unset @Q", subscript},
      {"declare -i n=@Q", subscript},
      {"builtin declare @Q=1", subscript},
      {"function f { local x=@V; }; f", "1 '" + subscript + "'=1"},
      {"declare -a a=@Q", "($(echo >ran))"},
      {"a=([@Q]=1)", "$(echo >ran)"},
      {"a=(@V)", "['$(echo >ran)']=1"},
  }));
  const shell_sandbox bash{"bash"};
  const std::string output = bash.run(pasted_unchanged(script, value));
  CAPTURE(script, value, output);
  CHECK_FALSE(bash.is_untouched());
  const auto filled = fill_with(run_payload(script), value);
  REQUIRE_FALSE(filled);
  CHECK_THAT(filled.failure().message, Catch::Contains("bash would run here even in quotes"));
}

TEST_CASE("a value starts no command through a variable, another shell or a changed result of quote()") {
  const std::string shell = GENERATE("dash", "bash");
  const auto [script, value] = GENERATE(table<std::string, std::string>({
      {"sh -c \"echo @V\"", "a${IFS}eval echo '>ran'"},
      {"sh <<EOF\necho @V\nEOF", "a${IFS}eval echo '>ran'"},
      {"SHELL=sh; \"$SHELL\" -c \"echo @V\"", "a; echo >ran"},
      {". /dev/stdin <<EOF\necho @V\nEOF", "a; echo >ran"},
      {"echo ${{ '\"' + quote(v) + '\"' }}", "$(echo >ran)"},
      {"echo ${{ '# ' + quote(v) }}", "\necho >ran\n"},
      {"echo ${{ quote(v).replace(\"'\", '') }}", "$(echo >ran)"},
      {"echo ${{ [v].map(x, quote(x)) }}", "$(echo >ran)"},
      {"[[ a =~ @V ]]", "a|echo >ran"},
      {"(case a in\n@V)\n", "esac|eval echo $x"},
  }));
  const auto filled = fill_with(run_payload("x='>ran'; " + script), value);
  REQUIRE(filled);
  const shell_sandbox sandbox{shell};
  const std::string output = sandbox.run(script_of(*filled));
  CAPTURE(shell, script_of(*filled), output);
  CHECK(sandbox.is_untouched());
}

TEST_CASE("an ordinary value has the effect that it has when pasted, and is not reported") {
  const auto [script, value, expected] = GENERATE(table<std::string, std::string, std::string>({
      {"echo @V", "${none:-/tmp}/a", "/tmp/a\n"},
      {"f=a/b.txt; echo \"@V\"", "${f##*/} ${f%.txt} ${none:-$f}", "b.txt a/b a/b.txt\n"},
      {"case b in @V) echo yes;; *) echo no;; esac", "a|b", "yes\n"},
      {"[[ ab =~ @V ]] && echo yes", "^(a|b)+$", "yes\n"},
      {"[[ b =~ ^(@V)$ && -n a ]] && echo yes", "a|b", "yes\n"},
      {"a=(@V); echo ${#a[*]}", "x\ncase\nz", "3\n"},
      {"sh -c 'echo \"@Q\"'", "a.txt", "a.txt\n"},
      {"n=1; echo $((\"$n\" + 1)) @Q", "a b", "2 a b\n"},
      {"a[2 - 1]=x; echo ${a[1]} @Q", "a b", "x a b\n"},
      {"[[ @Q -gt 3 ]] && echo yes", "5", "yes\n"},
      {"[[ @Q == *a* ]] && echo yes", "[a] $5", "yes\n"},
      {"f() { local x=@Q; printf -v y %s \"$x\"; echo \"$y\"; }; f", "[a] $(b)", "[a] $(b)\n"},
  }));
  CAPTURE(script, value);
  const shell_sandbox bash{"bash"};
  CHECK(bash.run(pasted_unchanged(script, value)) == expected);
  const auto filled = fill_with(run_payload(script), value);
  REQUIRE(filled);
  CHECK(bash.run(script_of(*filled)) == expected);
  CHECK(filled->escaped.empty());
}

TEST_CASE("a variable in a setting of env stays one word") {
  CHECK(script_of(*fill_with(run_payload("env X=@V make"), "1${IFS}a")) == R"(env X="1${IFS}a" make)");
  CHECK(script_of(*fill_with(run_payload("env X=@V make"), "$IFS'a'")) == R"(env X='$IFS'\''a'\''' make)");
}

TEST_CASE("results of quote() may be joined with the expression's own code") {
  const std::string script = R"(a ${{ [v, v].map(x, quote(x)).join(' ') + ' | grep "a b"' }})";
  CHECK(script_of(*fill_with(run_payload(script), "c;")) == R"(a 'c;' 'c;' | grep "a b")");
}

}  // namespace hive::test
