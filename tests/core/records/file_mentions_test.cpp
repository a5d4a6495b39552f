#include "core/records/file_mentions.hpp"

#include <catch2/catch.hpp>
#include <string>

namespace hive::core {
namespace {

/// The mentions in `text`, in which each H stands for a hash.
tree_set mentions_in(std::string text) {
  for (auto at = text.find('H'); at != std::string::npos; at = text.find('H')) text.replace(at, 1, 64, 'a');
  tree_set trees;
  add_mentioned_files(text, trees);
  return trees;
}

}  // namespace

TEST_CASE("a file reference is found however its JSON is spelled") {
  const std::string text =
      GENERATE(as<std::string>{}, R"({"$file":"H","bytes":1})", R"({"bytes":1,"$file":"H"})",
               "{ \"$file\"\r\n:\t \"H\" }", R"([[{"a":{"$file":"H"}}]])", R"({"\u0024file":"H"})",
               R"({"\u0024\u0066i\u006Ce":"H"})", R"({"$file":"\u0061)" + std::string(63, 'a') + R"("})",
               R"({"stdout":"{\"$file\":\n \"H\"}\n"})", R"("\"{\\\"\\u0024file\\\":\\\"H\\\"}\"")",
               R"("{\u0022$file\u0022:\u0022H\u0022}")", "${{ {'$file': 'H'} }}", R"({"$file":1,"b":{"$file":"H"}})");
  INFO(text);
  CHECK(mentions_in(text) == tree_set{std::string(64, 'a')});
}

TEST_CASE("text that only resembles a file reference names nothing") {
  const std::string text = GENERATE(as<std::string>{}, R"({"file":"H"})", R"({"my$file":"H"})", R"({"$files":"H"})",
                                    R"(["$file","H"])", R"({"$file":"Ha"})", R"({"$file":["H"]})", R"({"$file":"H)",
                                    R"({"$file":")" + std::string(64, 'A') + R"("})", R"(H{"$file":"\u00)", R"(H"$\)");
  INFO(text);
  CHECK(mentions_in(text).empty());
}

}  // namespace hive::core
