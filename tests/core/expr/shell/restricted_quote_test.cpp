// quote() where not every value can be protected, checked against real shells. The values have only harmless commands.
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/core/expr/shell/filled_shell.hpp"
#include "tests/core/expr/shell/shell_sandbox.hpp"

namespace hive::test {
namespace {

std::string payload_for(const std::string& shell, const std::string& script) {
  return expr::write_json(expr::map{{"argv", expr::list{shell, "-c", with_templates(script)}}});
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

TEST_CASE("quote() is refused where it can protect no value") {
  const std::string script = GENERATE("echo $((@Q + 1))", "((@Q > 1))", "cat <<@Q\na");
  const auto risks = check_at_submit(payload_for("bash", script));
  REQUIRE_FALSE(risks);
  CHECK_THAT(risks.failure().message, Catch::Contains("cannot keep this value literal"));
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
        CHECK_THAT(filled.failure().message, Catch::Contains("cannot keep this value literal"));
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
  // Three of the places are restricted only because dash and bash read them differently.
  CHECK(accepted == (named == "bash" ? 3 * hostile_values.size() : 0));
}

}  // namespace hive::test
