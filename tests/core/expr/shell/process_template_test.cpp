#include "core/expr/process_template.hpp"

#include <tuple>

#include <catch2/catch.hpp>

#include "tests/core/expr/shell/filled_shell.hpp"

namespace hive::test {
namespace {

std::string filled_run(const std::string& script, const std::string& value) {
  const auto filled = fill_with(run_payload(script), value);
  return filled ? script_of(*filled) : filled.failure().message;
}

/// The programs that could run the value, with "?" for one that it chooses itself. "refused" if a shell could.
std::string risks_of(const std::string& payload) {
  const auto risks = check_at_submit(payload);
  if (!risks) return "refused";
  std::string programs;
  for (const expr::code_risk& risk : *risks) {
    if (!risk.references.empty()) programs += risk.program.empty() ? "?" : risk.program;
  }
  return programs;
}

}  // namespace

TEST_CASE("a value with shell syntax is passed as text") {
  const auto [script, value, expected] = GENERATE(table<std::string, std::string, std::string>({
      {"echo @V", "a; b", "echo 'a; b'"},
      {"echo @V", "a > b", "echo 'a > b'"},
      {"echo @V", "$(a)", "echo '$(a)'"},
      {"echo @V", "${a:=b}", "echo '${a:=b}'"},
      {"echo @V", "it's", R"(echo 'it'"'"'s')"},
      {"rm @V --dry-run", "#x", "rm '#x' --dry-run"},
      {"X=@V make", "1 reboot", "X='1 reboot' make"},
      {"env X=@V make", "1 reboot", "env X='1 reboot' make"},
      {"2>@V make", "log reboot", "2>'log reboot' make"},
      {"echo \"@V\"", R"({"a": 1})", R"(echo "{\"a\": 1}")"},
      {"echo \"@V(a)\"", "$", R"x(echo "\$(a)")x"},
      {"echo '@V'", "a'b", R"(echo 'a'"'"'b')"},
      {"a # @V", "b\nc", "a # b c"},
      {"cat <<EOF\n@V\nEOF", "`a`", "cat <<EOF\n\\`a\\`\nEOF"},
  }));
  CAPTURE(script, value);
  const auto filled = fill_with(run_payload(script), value);
  REQUIRE(filled);
  CHECK(script_of(*filled) == expected);
}

TEST_CASE("a here-document gets another end marker if a value contains its own") {
  CHECK_THAT(filled_run("cat <<'EOF'\n@V\nEOF\nb", "a\nEOF\nc"),
             Catch::Matchers::Matches("cat <<'EOF'(_[0-9]+)\na\nEOF\nc\nEOF\\1\nb"));
}

TEST_CASE("only raw() around the whole expression is code") {
  CHECK(filled_run("a && ${{ raw(v) }}", "b | c") == "a && b | c");
  CHECK(filled_run("a ${{ v == 'x' ? '> /dev/null' : '' }}", "x") == "a '> /dev/null'");
  CHECK(filled_run("a ${{ raw('> ' + quote(v)) }}", "b c") == "a > 'b c'");
  CHECK_THAT(filled_run("a ${{ raw('> ') + v }}", "b"), Catch::Contains("the whole value is one literal word"));
  CHECK(filled_run("a ${{ raw('\"') }}@V\"", "$(b)") == R"x(a "\$(b)")x");
}

TEST_CASE("a shell is found behind options and wrappers, in a script and on standard input") {
  const std::string payload = GENERATE(
      R"({"argv":["bash","-euo","pipefail","-c","x @V"]})",
      R"({"argv":["/bin/bash","--norc","-lc","--","x @V","name"]})", R"({"argv":["env","-i","A=b","sh","-c","x @V"]})",
      R"({"argv":["timeout","5","sh","-c","x @V"]})", R"({"argv":["my-wrapper","--fast","dash","-ec","x @V"]})",
      R"({"argv":["su","carol","-c","x @V"]})", R"({"argv":["sh"],"stdin":"x @V"})",
      R"({"argv":["sudo","-u","carol","bash","-s","a"],"stdin":"x @V"})",
      R"({"argv":["docker","run","-i","image","sh"],"stdin":"x @V"})", R"({"script":"x @V"})",
      R"({"script":"#!/usr/bin/env -S bash -e\nx @V"})", R"({"script":"x @V","interpreter":["env","bash","-eu"]})",
      R"({"argv":["${{ shell }}","-c","x @V"]})", R"({"script":"x @V","interpreter":["${{ shell }}"]})");
  CAPTURE(payload);
  CHECK_THAT(fill_with(with_templates(payload), "a; b").value(), Catch::Contains("x 'a; b'"));
}

TEST_CASE("text that no shell reads is not escaped") {
  const std::string payload =
      GENERATE(R"({"argv":["echo","x @V"]})", R"({"argv":["sh","-c","echo \"$1\"","sh","x @V"]})",
               R"({"argv":["sh","f.sh","x @V"]})", R"({"argv":["grep","bash"],"stdin":"x @V"})",
               R"({"argv":["sh","-c","cat"],"stdin":"x @V"})", R"({"script":"a","env":{"A":"x @V"}})",
               R"({"script":"#!/usr/bin/python3\nx @V"})");
  CAPTURE(payload);
  CHECK_THAT(fill_with(with_templates(payload), "a; b").value(), Catch::Contains("x a; b"));
}

TEST_CASE("a value that another program runs as code is a risk, or is refused") {
  const auto [script, programs] = GENERATE(table<std::string, std::string>({
      {"eval \"x=@V\"", "refused"},
      {"eval @Q", "refused"},
      {"ssh host rm @Q", "refused"},
      {"python3 -c 'print(\"@V\")'", "python3"},
      {"python3 - <<EOF\n@V\nEOF", "python3"},
      {"echo @V | sh", "refused"},
      {"cat <<EOF | sh\na @V\nEOF", "refused"},
      {"sh -c @Q", "refused"},
      {"eval \"$(echo @Q)\"", "refused"},
      {"sh -c \"echo ${x:-@V}\"", "refused"},
      {"bash <(echo @Q)", "refused"},
      {"sbatch <<EOF\n@V\nEOF", "refused"},
      {"a=(@V); [[ -n a && @V ]]; diff <(echo @V) \"$(echo @V)\"", ""},
      {"a && @V b", "?"},
      {"eval ${{ raw(v) }}", ""},
      {"python3 a.py @V | sort; X=@V a", ""},
  }));
  CAPTURE(script);
  CHECK(risks_of(run_payload(script)) == programs);
  CHECK(risks_of(with_templates(R"x({"script":"print(@Q)","interpreter":["python3"]})x")) == "python3");
}

TEST_CASE("deep or repeated nesting ends with an error instead of using up the stack or the time") {
  const std::string piece = GENERATE("$(", "\"${a:-", "sh <<A\n", "sh -c x@V");
  std::string script;
  for (int i = 0; i < 20'000; ++i) script += piece;
  CHECK_FALSE(fill_with(run_payload(script + " @V"), "a; b"));
}

}  // namespace hive::test
