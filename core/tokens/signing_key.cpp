#include "core/tokens/signing_key.hpp"

#include <string>

#include "core/records/signing_key_row.hpp"

namespace hive::core {

v1::Outcome apply_set_signing_key(context& on, const v1::SetSigningKey& command) {
  if (command.key().size() != signing_key_bytes)
    return refuse(errc::invalid_argument, "must be " + std::to_string(signing_key_bytes) + " bytes long", "key");
  if (!read_signing_key(on.tables)) on.tables.put(table::meta, signing_key_row, command.key());
  return {};
}

}  // namespace hive::core
