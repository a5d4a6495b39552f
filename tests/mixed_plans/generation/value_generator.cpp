#include "tests/mixed_plans/generation/value_generator.hpp"

#include <cstddef>

#include "base/file_tree.hpp"

namespace hive::test::mixed {
namespace {

std::string missing_file() { return R"({"$file":")" + sha256_hex("never uploaded") + R"(","bytes":1})"; }

generated_value large_value(dice& random) {
  constexpr std::size_t depth = 70;  // expressions read 64 levels
  if (random.is_one_in(2)) return {std::string(depth, '[') + std::string(depth, ']'), "deep value"};
  // Two of the larger ones exceed the limit of a payload.
  return {'"' + std::string(random.one_of<std::size_t>({70'000, 70'000, 600'000}), 'x') + '"', "large value"};
}

generated_value broken_file(dice& random, const std::function<std::string()>& file_value) {
  if (random.is_one_in(2)) {
    const std::string file = file_value();
    return {file.substr(0, file.find(',')) + random.text({"}", R"(,"bytes":999})", R"(,"bytes":-1})"}), "broken file"};
  }
  return {random.text({R"({"$file":"short","bytes":1})", R"({"$file":"","bytes":0})", R"({"$file":7})",
                       R"({"$file":")" + std::string(600, 'a') + R"(","bytes":1})"}),
          "broken file"};
}

generated_value awkward_value(dice& random, shape wanted, const std::function<std::string()>& file_value) {
  if (wanted != shape::number && random.is_one_in(3))
    return {wanted == shape::list ? "[" + missing_file() + "]" : missing_file(), "missing file"};
  switch (random.below(8)) {
    case 0:
      return {"null", "null"};
    case 1:
      return {random.text({"", "not json", "{\"a\":", "\xff\xfe", R"({"a":1,"a":2})", std::string{"a\0b", 3}}),
              "not JSON"};
    case 2:
      return {random.text({"-1", "1.5", "1e308", "9223372036854775807", "99999999999999999999"}), "odd number"};
    case 3:
      return large_value(random);
    case 4:
      return broken_file(random, file_value);
    default:
      return {random.text({R"("text")", R"("")", R"("a\u0000b")", R"("${{ item }}")", "true", "{}", "[]", "[null,[]]",
                           R"({"x":[1,2],"y":[]})", "7"}),
              "wrong type"};
  }
}

}  // namespace

generated_value random_value(dice& random, shape wanted, const std::function<std::string()>& file_value) {
  if (wanted == shape::any) wanted = random.one_of({shape::number, shape::list, shape::file});
  if (random.wants("awkward value", 4)) return awkward_value(random, wanted, file_value);
  if (wanted == shape::number) return {std::to_string(random.below(3))};
  if (wanted == shape::file) return {file_value()};
  if (random.is_one_in(3)) return {concat({"[", file_value(), ",", file_value(), "]"})};
  return {random.text({"[1]", "[1,2]", R"(["a","b","a"])"})};
}

}  // namespace hive::test::mixed
