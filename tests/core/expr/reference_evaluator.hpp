#pragma once

#include <random>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

namespace hive::test {

/// An operation as random expressions are made of: `kind` is an operator, a function, a macro, "constant" or
/// "variable".
struct operation {
  std::string kind;
  std::vector<operation> parts;
  nlohmann::json constant;
};

/// Thrown for whatever the language calls an error.
struct evaluation_failed {};

/// Makes expressions that mostly mean something.
class operation_generator {
 public:
  explicit operation_generator(std::uint64_t seed) : random_(seed) {}

  operation any(int depth);

 private:
  enum class type { boolean, number, text, sequence };

  std::size_t below(std::size_t end) { return random_() % end; }
  operation of(type wanted, int depth);
  operation constant(type wanted);
  operation macro(std::string kind, type element, int depth);

  std::mt19937_64 random_;
  std::size_t variables_ = 0;
};

/// As hive's language, with parentheses around everything.
std::string source_of(const operation& what);

/// The language once more, written to be read: no bounds, no costs, errors as exceptions. Variable i of the macros
/// around is variables[i].
nlohmann::json evaluate_reference(const operation& what, std::vector<nlohmann::json>& variables);

}  // namespace hive::test
