#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "apps/hivectl/files/file_arguments.hpp"
#include "apps/hivectl/parameters/parameter_options.hpp"
#include "base/packed_plan.hpp"
#include "base/result.hpp"
#include "client/client.hpp"

namespace hive::hivectl {

/// Reads NAME or NAME@VERSION.
result<v1::DefinitionCall> parse_definition_name(const std::string& text);

/// "nightly@3", or "nightly" for version 0.
std::string versioned_name(const std::string& name, std::uint32_t version);

/// Reads NAME[@VERSION] and the options -p, whose types it takes from the node's definition.
result<v1::DefinitionCall> read_definition_call(client& connection, const std::string& text,
                                                const parameter_options& parameters, local_files& files);

/// The request that stores a plan which was read from `path`. It has the file's text too, unless that is too large or
/// came from standard input.
v1::DefinePlanRequest make_define_request(const packed_plan& plan, const std::string& path);

}  // namespace hive::hivectl
