// quote() where not every value can be protected, checked against real shells. The values have only harmless commands.
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "base/syntax_scope.hpp"
#include "core/expr/shell/shell_context.hpp"
#include "tests/core/expr/shell/filled_shell.hpp"
#include "tests/core/expr/shell/shell_sandbox.hpp"

namespace hive::test {
namespace {

std::string payload_for(const std::string& shell, const std::string& script) {
  return expr::write_json(expr::map{{"argv", expr::list{shell, "-c", with_templates(script)}}});
}

/// Release 1.0.0 pasted the result of quote() wherever it stood.
std::string as_in_first_release(std::string script, const std::string& value) {
  const std::string quoted = expr::as_shell_text(value, expr::shell_context::word);
  for (std::size_t at = script.find("@Q"); at != std::string::npos; at = script.find("@Q", at + quoted.size()))
    script.replace(at, 2, quoted);
  return script;
}

const std::vector<std::string> restricted_scripts{
    "echo $(( $(echo @Q) + 1 ))",
    "echo $(( $(x=@Q; echo 1) + 1 ))",
    "echo \"$(( $(printf @Q) ))\"",
    "echo $(( $(sh -c \"x=@Q; echo 1\") ))",
    "echo $(( `echo @Q` ))",
    "(( $(: @Q; echo 1) )); :",
    "echo $[ $(: @Q; echo 1) ]",
    "a=b; (echo \"${a:0:$(: @Q; echo 1)}\"); :",
    "a[$(echo @Q)]=1",
    "a[@Q]=1",
    "(echo ${a[@Q]} \"${a[@Q]}\"); :",
    "(echo $(( a[@Q] ))); :",
    "(echo >&/dev/null/@Q); :",
    "(echo >&/dev/null/\"$(echo @Q)\"); :",
    "x=$'\\''; y=@Q; x=$'\\''",
    "x=$'\\''; y='@Q'; x=$'\\''",
    "x=$'\\''; sh -c 'y='@Q; x=$'\\''",
    "x=$'\\''; sh -c \"y=@Q\"; x=$'\\''",
    "((1 << 2))\ny=@Q",
    "(: $(( \"$(echo 1)\" ))); y=@Q",
    ": <<EOF\n${a:-@Q}\nEOF",
};

const std::vector<std::string> hostile_values{
    "a[$(echo >ran)]", "a[`echo >ran`]", "a[\\044(mark)]", "$(mark)",       "<(mark)",    "a mark b",   "a\tmark\tb",
    ";mark;",          "';mark;'",       "\";mark;\"",     ");mark;(",      ")); mark #", "');mark #",  "};mark;{",
    "\"});mark #",     "]; mark; a[",    "\nmark\n",       "\nEOF\nmark\n", "#\nmark\n",  "'\nmark\n'", "|mark",
};

}  // namespace

TEST_CASE("scripts with quote() that release 1.0.0 ran correctly give the same output, from level 21") {
  const auto [shell, script, value, expected] = GENERATE(table<std::string, std::string, std::string, std::string>({
      {"dash", "echo 4 >@Q; echo $(( $(read n <@Q; echo $n) + 1 ))", "it's a report (1).txt", "5\n"},
      {"bash", "echo 4 >@Q; echo $(( $(<@Q) + 1 ))", "it's a report (1).txt", "5\n"},
      {"bash", "echo 4 >@Q; if (( $(<@Q) > 3 )); then echo yes; fi", "a; b", "yes\n"},
      {"dash", "echo 4 >@Q; echo $(( `read n <@Q; echo $n` + 1 ))", "a b", "5\n"},
      {"bash", "declare -A m; m[@Q]=4; echo ${m[@Q]} \"${m[@Q]}\" \"${!m[*]}\"", "eu west", "4 4 eu west\n"},
      {"bash", "declare -A m=([eu]=4); echo $(( m[@Q] + 1 ))", "eu", "5\n"},
      {"bash", "echo 4 >& @Q; echo $(<build.log)", "build.log", "4\n"},
      {"dash", "echo 4 >&@Q", "2", "4\n"},
      {"bash", "echo $'it\\'s' @Q", "a'; $(b) \"c\"", "it's a'; $(b) \"c\"\n"},
      {"bash", "((n = 1 << 2)); echo $n @Q", "a'; $(b)", "4 a'; $(b)\n"},
      {"bash", "echo $(( \"$(echo 4)\" + 1 )) @Q", "a  b*", "5 a  b*\n"},
      {"dash", "echo \"${none:-it's}\" @Q", "a  b", "it's a  b\n"},
  }));
  CAPTURE(shell, script, value);
  CHECK(shell_sandbox{shell}.run(as_in_first_release(script, value)) == expected);

  const std::string payload = payload_for(shell, script);
  CHECK(expr::check_process_template(payload));
  const auto filled = fill_with(payload, value);
  REQUIRE(filled);
  CHECK(shell_sandbox{shell}.run(script_of(*filled)) == expected);

  const level_20_syntax_scope level_20{true};
  CHECK_FALSE(expr::check_process_template(payload));
  CHECK_FALSE(fill_with(payload, value));
}

TEST_CASE("quote() stays refused where it can protect no value") {
  const std::string script = GENERATE("echo $((@Q + 1))", "((@Q > 1))", "cat <<@Q\na");
  const auto risks = expr::check_process_template(payload_for("bash", script));
  REQUIRE_FALSE(risks);
  CHECK_THAT(risks.failure().message, Catch::Contains("quote() cannot protect a value"));
}

TEST_CASE("a quoted value in a restricted place fails the step or runs no command") {
  // `sh` can be either shell.
  const auto [named, real] =
      GENERATE(table<std::string, std::string>({{"sh", "dash"}, {"sh", "bash"}, {"bash", "bash"}}));
  const shell_sandbox sandbox{real};
  std::size_t accepted = 0;
  for (const std::string& script : restricted_scripts) {
    for (const std::string& value : hostile_values) {
      CAPTURE(named, real, script, value);
      const auto filled = fill_with(payload_for(named, script), value);
      if (!filled) {
        CHECK_THAT(filled.failure().message, Catch::Contains("quote() cannot protect a value"));
        continue;
      }
      ++accepted;
      // A nested shell does not know the function, and says so.
      const std::string output = sandbox.run("mark() { echo >ran; }\n" + script_of(*filled));
      CAPTURE(script_of(*filled), output);
      REQUIRE(sandbox.is_untouched());
      CHECK_THAT(output, !Catch::Contains(": mark: "));
    }
  }
  CHECK(accepted > 100);
}

}  // namespace hive::test
