#include "core/records/definition_rows.hpp"

namespace hive::core {

result<v1::StoredDefinition> read_definition(const table_reader&, std::string_view, std::uint32_t) {
  return error{errc::not_found, "there is no such definition", "name"};
}

}  // namespace hive::core
